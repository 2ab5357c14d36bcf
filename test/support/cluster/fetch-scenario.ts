/**
 * @module
 * A client scenario over fetch, the same in Node and in a browser. It imports only types and the client.
 */

import type { StoreClient } from "../../../src/client/store-client.ts";

/** Each step with its result, in values that JSON can carry. */
export type Findings = Readonly<Record<string, unknown>>;

export async function runScenario(client: StoreClient, prefix: string): Promise<Findings> {
  const text = (bytes: Uint8Array | undefined): string => new TextDecoder().decode(bytes);
  const key = `${prefix}/a`;
  const changes = client.watch({ prefix: `${prefix}/` });
  const put = await client.put(key, "one", { condition: "absent", ttl: "1m" });
  const rejected = await client.put(key, "two", { condition: "absent" }).catch((cause: unknown) => cause);
  const bytes = Uint8Array.from([0, 255, 10, 128]);
  await client.put(Uint8Array.from([...new TextEncoder().encode(`${prefix}/`), 255]), bytes);
  // URLs would drop these segments.
  await client.put(`${prefix}/../x/.`, "dots");
  const txn = await client.txn({ if: [{ key, target: "value", op: "=", operand: "one" }], then: [{ get: { key } }] });
  const listed: string[] = [];
  for await (const item of client.list({ prefix: `${prefix}/` })) listed.push(`${text(item.key)}=${text(item.value)}`);
  const seen: string[] = [];
  for await (const change of changes) {
    seen.push(`${change.kind} ${text(change.key)}`);
    if (seen.length === 3) break;
  }
  const lock = await client.lock(prefix);
  const lost = new Promise<string>((resolve) => {
    lock.lost.addEventListener("abort", () => resolve((lock.lost.reason as { readonly code: string }).code));
  });
  await client.delete(lock.key);
  const cancellation = new AbortController();
  const endless = client.watch({ key }, { signal: cancellation.signal }).next();
  const ended = endless.catch((cause: unknown) => (cause as Error).message);
  cancellation.abort(new Error("enough"));
  return {
    lease: typeof put.lease,
    refused: (rejected as { readonly code: string }).code,
    bytes: [...((await client.get(Uint8Array.from([...new TextEncoder().encode(`${prefix}/`), 255])))?.value ?? [])],
    dots: await client.getText(`${prefix}/../x/.`),
    missing: (await client.get(`${prefix}/none`)) === undefined,
    succeeded: txn.succeeded,
    listed: listed.length,
    seen,
    lost: await lost,
    ended: await ended,
    deleted: (await client.deleteRange({ prefix: `${prefix}/` })).deleted,
  };
}

export function expectedOf(prefix: string): Findings {
  return {
    lease: "string",
    refused: "PRECONDITION_FAILED",
    bytes: [0, 255, 10, 128],
    dots: "dots",
    missing: true,
    succeeded: true,
    listed: 3,
    seen: [`put ${prefix}/a`, `put ${prefix}/\ufffd`, `put ${prefix}/../x/.`],
    lost: "LEASE_NOT_FOUND",
    ended: "enough",
    deleted: 3,
  };
}
