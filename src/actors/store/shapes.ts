/**
 * @module
 * An empty one of each object that the store makes for a command or a batch (src/actor/shapes.ts).
 */

import { crc32 } from "node:zlib";
import { decode, encode } from "../../codec/codec.ts";
import { CommandReader } from "../../codec/command-reader.ts";
import { machineLimits } from "../../kv/limits.ts";
import { emptyMeta } from "../../kv/meta.ts";
import { ReadAhead } from "../../kv/read-ahead.ts";
import { SessionTable } from "../../kv/session.ts";
import { SettingTable } from "../../kv/setting.ts";
import { StagedBatch } from "../../kv/staged-batch.ts";
import { WriteSessions } from "../../kv/write-session.ts";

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
