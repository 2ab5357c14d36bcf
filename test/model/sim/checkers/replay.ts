/**
 * @module
 * Compares a node's rows with a replay of the log: current records, idempotency records and leases.
 */

import { isDeepStrictEqual } from "node:util";
import { crc32 } from "node:zlib";
import type { MetadataView } from "../../../../src/actors/ingress/metadata.ts";
import { decode, encode } from "../../../../src/base/cbor/codec.ts";
import { machineLimits } from "../../../../src/kv/limits.ts";
import { IdempotencyTable } from "../../../../src/kv/machine/idempotency.ts";
import { decodeLease } from "../../../../src/kv/machine/lease.ts";
import { decodeLastRestart, dueTimeOf } from "../../../../src/kv/machine/lease-time.ts";
import { WriteSessions } from "../../../../src/kv/machine/write-session.ts";
import { readMetadata } from "../../../../src/kv/metadata.ts";
import {
  keyOfCurrent,
  lastRestartKey,
  metadataSpaces,
  numberOfKey,
  rangeOf,
  rowPrefixes,
} from "../../../../src/kv/rows/keys.ts";
import type { StateMeta } from "../../../../src/kv/rows/meta.ts";
import { ReadAhead } from "../../../../src/kv/rows/read-ahead.ts";
import { decodeRecord } from "../../../../src/kv/rows/record.ts";
import { StagedRows } from "../../../../src/kv/rows/staged-rows.ts";
import { latin1Of } from "../../../unit/kv/model.ts";
import { modelRecord } from "../../../unit/kv/plain.ts";
import type { StateRows } from "../node/state-disk.ts";
import type { World } from "../world.ts";
import { type Model, matchesOutcome } from "./model.ts";

const invariant = "A state equals its replay";

/** No row is missing, extra or different. */
export function checkReplay(world: World, model: Model, node: string, rows: StateRows, meta: StateMeta): void {
  checkRecords(world, model, node, rows, meta.revision);
  checkIdempotencyRecords(world, model, node, rows, meta);
  // The model has leases and write sessions only as of its last entry.
  if (meta.appliedIndex !== model.index) return;
  checkLeases(world, model, node, rows, meta);
  checkWriteSessions(world, model, node, rows);
  checkMetadata(world, model, node, rows);
}

function checkRecords(world: World, model: Model, node: string, rows: StateRows, revision: number): void {
  const expected = model.stateAt(revision);
  const { from, to } = rangeOf(rowPrefixes.current);
  let present = 0;
  for (const { key: rowKey, value } of rows.rows(from, to)) {
    const key = keyOfCurrent(rowKey);
    const record = modelRecord(decodeRecord(key, value, crc32));
    const name = latin1Of(key);
    const wanted = expected.get(name) ?? null;
    if (record !== null) present += 1;
    world.check(isDeepStrictEqual(record, wanted), invariant, () => {
      const [held, due] = [record, wanted].map((each) => JSON.stringify(each));
      return `${node} holds ${held} under ${name} at revision ${revision} instead of ${due}`;
    });
  }
  world.check(present === expected.size, invariant, () => {
    return `${node} holds ${present} keys at revision ${revision} instead of ${expected.size}`;
  });
}

/**
 * Exactly once per idempotency key, across restarts and snapshots: every state has a record of what it has executed.
 */
function checkIdempotencyRecords(world: World, model: Model, node: string, rows: StateRows, meta: StateMeta): void {
  const options = { crc32, codec: { encode, decode }, limits: machineLimits };
  const sessions = new IdempotencyTable(new StagedRows(rows, new ReadAhead()), meta, options);
  for (const { index, idempotency, executed } of model.idempotencyRecords) {
    if (index > meta.appliedIndex) continue;
    const known = sessions.find(idempotency);
    const matches =
      known !== undefined &&
      known !== "mismatch" &&
      known.revision === executed.revision &&
      matchesOutcome(executed, known.result, true);
    world.check(matches, "Exactly once", () => {
      const description = typeof known === "object" ? JSON.stringify(known) : (known ?? "nothing");
      return `${node} remembers ${description} of ${latin1Of(idempotency.key)}, which entry ${index} has executed`;
    });
  }
}

function checkLeases(world: World, model: Model, node: string, rows: StateRows, { termStartTime }: StateMeta): void {
  const { from, to } = rangeOf(rowPrefixes.lease);
  const found = rows.rows(from, to).map(({ key, value }) => {
    const { ttlMs, implicit, renewedTime, renewal } = decodeLease(key, value, crc32);
    return [numberOfKey(key), { ttlMs, implicit, renewedTime, renewal }] as const;
  });
  world.check(isDeepStrictEqual(new Map(found), model.leases), invariant, () => {
    return `${node} has leases ${JSON.stringify(found)} instead of ${JSON.stringify([...model.leases])}`;
  });
  const clock = { termStartTime, lastRestartTime: decodeLastRestart(rows.get(lastRestartKey), crc32) };
  for (const [leaseId, lease] of found) {
    const [due, expected] = [dueTimeOf(lease, clock), model.dueTimeOf(lease)];
    world.check(due === expected, invariant, () => `lease ${leaseId} is due at ${due} on ${node}, not at ${expected}`);
  }
}

function checkMetadata(world: World, model: Model, node: string, rows: StateRows): void {
  const found = readMetadata(rows, crc32).map(({ space, name, value, index }) => {
    return [`${space} ${latin1Of(name)}`, { value: latin1Of(value), index }] as const;
  });
  world.check(isDeepStrictEqual(new Map(found), model.metadata), invariant, () => {
    return `${node} has metadata ${JSON.stringify(found)} instead of ${JSON.stringify([...model.metadata])}`;
  });
}

/** Whether the tokens and cache groups that ingress holds in memory match the log. */
export function isMetadataCurrent({ metadata }: Model, known: MetadataView): boolean {
  const found = metadataSpaces.flatMap((space) =>
    [...known.list(space)].map(
      ([name, { value, index }]) => [`${space} ${name}`, { value: latin1Of(value), index }] as const,
    ),
  );
  return isDeepStrictEqual(new Map(found), metadata);
}

/** Every awaited outcome is stored, and no other. */
function checkWriteSessions(world: World, model: Model, node: string, rows: StateRows): void {
  const options = { crc32, codec: { encode, decode }, limits: machineLimits };
  const sessions = new WriteSessions(new StagedRows(rows, new ReadAhead()), options);
  let wanted = 0;
  for (const [id, { outcomes }] of model.writeSessions) {
    for (const [number, { hash, result, revision }] of outcomes) {
      const [key, requestHash] = [Buffer.from(id, "latin1"), Buffer.from(hash, "latin1")];
      const known = sessions.find({ key, requestHash, position: { number, awaited: 1 } }, 0);
      const executed = { result, revision, changed: false, repeated: true };
      const matches =
        typeof known === "object" && known.revision === revision && matchesOutcome(executed, known.result);
      world.check(matches, "Exactly once", () => {
        return `${node} remembers ${JSON.stringify(known)} of write ${number} in session ${id}, not ${JSON.stringify(result)}`;
      });
      wanted += 1;
    }
  }
  const { from, to } = rangeOf(rowPrefixes.writeOutcome);
  const found = [...rows.rows(from, to)].length;
  world.check(found === wanted, invariant, () => `${node} has ${found} outcomes of sessions instead of ${wanted}`);
}
