/**
 * @module
 * Opens the input of `balsa import`. A regular file is validated first, so that a rejected one changes nothing.
 */

import { createReadStream, fstatSync, statSync } from "node:fs";
import { BalsaError } from "../../base/errors/balsa-error.ts";
import { keyBytesMax } from "../../client/api/listing.ts";
import type { BalsaClient } from "../../client/balsa-client.ts";
import { nodeLimits } from "../../cluster/options/defaults.ts";
import { acceptsValue, tooLargeText } from "../folder/node-limits.ts";
import { readImport } from "./import-input.ts";
import { ImportError } from "./import-line.ts";
import { type LoadedKey, quoteKey } from "./key-loader.ts";
import { TicketCheck } from "./queue-tickets.ts";
import { ValueCheck } from "./queue-values.ts";

type Chunks = AsyncIterable<Uint8Array>;

export interface ImportTarget {
  readonly client: BalsaClient;
  /** What is put before each key. */
  readonly prefix: Uint8Array;
}

/** Without a path, the input is stdin. Throws an ImportError, the system's error, or that of a queue's check. */
export async function openImport(path: string | undefined, target: ImportTarget): Promise<Chunks> {
  const stats = path === undefined ? fstatSync(0) : statSync(path);
  if (!stats.isFile()) return path === undefined ? process.stdin : createReadStream(path);
  const open = (position: { start?: number }) =>
    createReadStream(path ?? "", { ...position, ...(path === undefined && { fd: 0, autoClose: false }) });
  const first = open({});
  await validate(first, target);
  // A script may have read a part of stdin already.
  return open({ start: Math.max(0, stats.size - first.bytesRead) });
}

async function validate(chunks: Chunks, { client, prefix }: ImportTarget): Promise<void> {
  const position = { line: 0 };
  const tickets = new TicketCheck(client);
  const values = new ValueCheck();
  let largest: LoadedKey | undefined;
  try {
    for await (const item of readImport(chunks, position, () => undefined)) {
      if (item.hadLease) continue;
      const key = Buffer.concat([prefix, item.key]);
      if (key.length > keyBytesMax)
        throw new ImportError(`the key ${quoteKey(key)} is longer than ${keyBytesMax} bytes`);
      values.add({ key, value: item.value });
      await tickets.add({ key, value: item.value });
      if (item.value.length > (largest?.value.length ?? 0)) largest = item;
    }
  } catch (cause) {
    if (!(cause instanceof ImportError) || position.line === 0) throw cause;
    throw new ImportError(`line ${position.line}: ${cause.message}`);
  }
  values.endQueue();
  tickets.endQueue();
  if (largest === undefined) return;
  const key = Buffer.concat([prefix, largest.key]);
  const isAccepted = await acceptsValue({ client }, key, largest.value).catch((cause: unknown) => {
    // A token that only writes cannot learn the limit in advance.
    if (cause instanceof BalsaError && cause.code === "FORBIDDEN") return true;
    throw cause;
  });
  if (!isAccepted && !(await acceptsPut(client, key, largest.value)))
    throw new ImportError(tooLargeText({ key, after: largest.value }));
}

/**
 * A proxy may reject the JSON of a value whose raw bytes it accepts, and the import sends a large value raw. No key meets
 * this condition, so nothing is stored.
 */
async function acceptsPut(client: BalsaClient, key: Uint8Array, value: Uint8Array): Promise<boolean> {
  if (value.length > nodeLimits.valueBytesMaxMax) return false;
  try {
    await client.put(key, value, { condition: { modRevision: 2 ** 48 } });
  } catch (cause) {
    if (cause instanceof BalsaError && cause.code === "VALUE_TOO_LARGE") return false;
    if (!(cause instanceof BalsaError && cause.code === "PRECONDITION_FAILED")) throw cause;
  }
  return true;
}
