/**
 * @module
 * A naive model of cluster metadata.
 */

import type { MetadataChange } from "../../../src/kv/metadata.ts";

export interface ModelMetadataItem {
  readonly value: string;
  readonly index: number;
}

/** Changes `items`, which are keyed by space and name, and returns the result. */
export function changeMetadata(
  items: Map<string, ModelMetadataItem>,
  { space, name, value, expected }: MetadataChange,
  index: number,
): Readonly<Record<string, unknown>> {
  const id = `${space} ${Buffer.from(name).toString("latin1")}`;
  const existed = items.has(id);
  if (expected === "absent" && existed) return { kind: "metadataRejected", reason: "present" };
  const isOther = typeof expected === "number" && items.get(id)?.index !== expected;
  if ((expected === "present" && !existed) || isOther) return { kind: "metadataRejected", reason: "absent" };
  if (value === null) items.delete(id);
  else items.set(id, { value: Buffer.from(value).toString("latin1"), index });
  return { kind: "metadataItemChanged", existed };
}
