/**
 * @module
 * Compares the responses of two stores.
 */

/** Fields of a response header that depend on the cluster. */
const ignoredFields: ReadonlySet<string> = new Set(["cluster_id", "member_id", "raft_term"]);

/** As JSON, with bytes as text. */
export function render(message: unknown): string {
  return JSON.stringify(plainOf(message)) ?? "nothing";
}

/** The first field in which the responses differ, with both values. Undefined if they are equal. */
export function differenceOf(etcd: unknown, balsa: unknown): string | undefined {
  return firstDifference(plainOf(etcd), plainOf(balsa), "response");
}

function plainOf(value: unknown): unknown {
  if (Buffer.isBuffer(value)) return value.toString("latin1");
  if (Array.isArray(value)) return value.map(plainOf);
  if (!isObject(value)) return value;
  const fields = Object.entries(value).filter(([name]) => !ignoredFields.has(name));
  return Object.fromEntries(fields.map(([name, field]) => [name, plainOf(field)]));
}

function firstDifference(etcd: unknown, balsa: unknown, path: string): string | undefined {
  if (!isObject(etcd) || !isObject(balsa)) {
    return etcd === balsa ? undefined : `${path} is ${render(etcd)} in etcd, and ${render(balsa)} in Balsa`;
  }
  for (const name of new Set([...Object.keys(etcd), ...Object.keys(balsa)])) {
    const difference = firstDifference(etcd[name], balsa[name], `${path}.${name}`);
    if (difference !== undefined) return difference;
  }
  return undefined;
}

function isObject(value: unknown): value is Readonly<Record<string, unknown>> {
  return typeof value === "object" && value !== null;
}
