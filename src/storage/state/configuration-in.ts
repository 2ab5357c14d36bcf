/**
 * @module
 * Reads the applied configuration from a state, and how recent it is.
 */

import { crc32 } from "node:zlib";
import { decode } from "../../base/cbor/codec.ts";
import { decodeConfigurationRow } from "../../kv/machine/machine.ts";
import { configurationKey, metaKey } from "../../kv/rows/keys.ts";
import { decodeMeta } from "../../kv/rows/meta.ts";
import type { RowReader } from "../../kv/rows/row.ts";
import type { Configuration } from "../../raft/types.ts";

/** Null before the first membership change. */
export function configurationIn(rows: Pick<RowReader, "get">): Configuration | null {
  const row = rows.get(configurationKey);
  return row === undefined ? null : (decode(decodeConfigurationRow(row, crc32)) as Configuration);
}

/** 0 for an empty state. */
export function appliedIndexIn(rows: Pick<RowReader, "get">): number {
  const row = rows.get(metaKey);
  return row === undefined ? 0 : decodeMeta(row, crc32).appliedIndex;
}
