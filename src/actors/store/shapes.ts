/**
 * @module
 * An empty one of each object that the store makes for a command or a batch (src/actors/runtime/shapes.ts).
 */

import { crc32 } from "node:zlib";
import { decode, encode } from "../../base/cbor/codec.ts";
import { machineLimits } from "../../kv/limits.ts";
import { SessionTable } from "../../kv/machine/idempotency.ts";
import { StagedBatch } from "../../kv/machine/staged-batch.ts";
import { WriteSessions } from "../../kv/machine/write-session.ts";
import { emptyMeta } from "../../kv/rows/meta.ts";
import { ReadAhead } from "../../kv/rows/read-ahead.ts";
import { SettingTable } from "../../kv/setting.ts";
import { CommandReader } from "../../storage/format/command-reader.ts";

export function storeSamples(): readonly object[] {
  const parts = { crc32, codec: { encode, decode }, limits: machineLimits };
  const batch = new StagedBatch(emptyMeta, { reader: { get: () => undefined }, readAhead: new ReadAhead(), crc32 }, 0);
  return [
    new CommandReader(new Uint8Array(0)),
    batch,
    new SessionTable(batch.rows, emptyMeta, parts),
    new WriteSessions(batch.rows, parts),
    new SettingTable(batch.rows, parts),
  ];
}
