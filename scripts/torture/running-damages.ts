/**
 * @module
 * Damage to a table of a running node. It hits keys that only this damage reads, because a node may return wrong results
 * until its next check (docs/reference/guarantees.md, "Damage under a running node").
 */

import { closeSync, openSync, readdirSync, readFileSync, readSync, rmSync, writeSync } from "node:fs";
import { join } from "node:path";
import { buffer } from "node:stream/consumers";
import { BalsaClient, textOf } from "../../src/client/index.ts";
import { recordHeaderBytes } from "../../src/kv/rows/record.ts";
import { eventually, until } from "../stage/stage.ts";
import { unlessGone } from "./disk-use.ts";
import type { Damage, Scene } from "./scene.ts";
import type { SupervisedNode } from "./supervised-node.ts";

/** So many that the damaged block has no other keys. */
const keyCount = 2_000;
const keysPerWrite = 100;
/** Before its record, a row has three lengths, the end of its key, and LevelDB's tag of eight bytes. */
const rowHeadBytes = 12;
const waitMsMax = 60_000;

export interface TablePosition {
  readonly path: string;
  readonly offset: number;
}

/** Where the key's current record starts in the node's tables. No other key may have that value. */
export function findRecord(data: string, key: string, value: string): TablePosition | undefined {
  const names = readdirSync(join(data, "state"), { recursive: true, encoding: "utf8" });
  for (const path of names.filter((name) => name.endsWith(".ldb")).map((name) => join(data, "state", name))) {
    const table = unlessGone(() => readFileSync(path), Buffer.alloc(0));
    const offset = table.lastIndexOf(value) - recordHeaderBytes;
    // The history has the record too, right after its key.
    if (offset > 0 && table.toString("latin1", offset - key.length, offset) !== key) return { path, offset };
  }
  return undefined;
}

/** Keeps the file's size, because LevelDB maps it into memory. */
export function flipInPlace({ path, offset }: TablePosition, bit: number): void {
  const file = openSync(path, "r+");
  try {
    const byte = Buffer.alloc(1);
    readSync(file, byte, 0, 1, offset);
    writeSync(file, Uint8Array.of(byte.readUInt8() ^ (1 << bit)), 0, 1, offset);
  } finally {
    closeSync(file);
  }
}

/** Flips a bit in a row, has the node copy its state, and checks that neither the copy nor the node keeps the damage. */
export function flipUnderRunningNode(copy: "backup" | "snapshot"): Damage["inflict"] {
  return async (scene) => {
    const { node, random } = scene;
    const prefix = `damaged/${random.below(2 ** 30)}/`;
    const cluster = new BalsaClient({ endpoints: scene.others.map(({ staged }) => staged.url), timeoutMs: waitMsMax });
    const own = new BalsaClient({ endpoints: [node.staged.url], timeoutMs: waitMsMax });
    try {
      await writeKeys(cluster, prefix);
      await requireKeys(own, prefix);
      // A start turns LevelDB's journal into a table.
      await restart(scene);
      const distance = await flipRow(scene, keyOf(prefix, keyCount / 2));
      const isMade = await (copy === "backup" ? tryBackup(own, prefix) : trySnapshot(cluster, node));
      const outcome = isMade ? `the ${copy} was made` : `the ${copy} failed`;
      await node.staged.kill();
      // The node must then rebuild its state from the newest snapshot.
      if (copy === "snapshot") rmSync(join(node.staged.data, "state"), { recursive: true });
      await restart(scene);
      await requireKeys(own, prefix);
      await cluster.deleteRange({ prefix });
      return { what: `${distance} bytes from a record's start; ${outcome}`, hit: [node], fileKind: "state/#/#.ldb" };
    } finally {
      cluster.close();
      own.close();
    }
  };
}

function keyOf(prefix: string, number: number): string {
  return `${prefix}${String(number).padStart(4, "0")}`;
}

function valueOf(key: string): string {
  return `<${key}>`.padEnd(100, ".");
}

async function writeKeys(client: BalsaClient, prefix: string): Promise<void> {
  for (let from = 0; from < keyCount; from += keysPerWrite) {
    const keys = Array.from({ length: keysPerWrite }, (_, at) => keyOf(prefix, from + at));
    await Promise.all(keys.map((key) => client.put(key, valueOf(key))));
  }
}

async function requireKeys(client: BalsaClient, prefix: string): Promise<void> {
  let right = 0;
  for await (const { key, value } of client.list({ prefix })) right += Number(textOf(value) === valueOf(textOf(key)));
  if (right !== keyCount) throw new Error(`the damaged node has ${right} of ${keyCount} keys`);
}

async function restart(scene: Scene): Promise<void> {
  await scene.node.staged.kill();
  scene.node.start();
  await scene.awaitVote(scene.node);
}

/** Returns the distance of the flipped byte from the start of the record. */
async function flipRow({ node, random }: Scene, key: string): Promise<number> {
  const distance = random.below(rowHeadBytes + recordHeaderBytes) - rowHeadBytes;
  const bit = random.below(8);
  // A merge may replace the table meanwhile.
  const flip = (): boolean => {
    const record = findRecord(node.staged.data, key, valueOf(key));
    if (record !== undefined) flipInPlace({ ...record, offset: record.offset + distance }, bit);
    return record !== undefined;
  };
  if (!(await eventually(waitMsMax, async () => unlessGone(flip, false)))) throw new Error(`no table has ${key}`);
  return distance;
}

/** Returns false if the backup fails. Throws if it completes without a key. */
async function tryBackup(client: BalsaClient, prefix: string): Promise<boolean> {
  const backup = await client
    .snapshot({ timeoutMs: 5_000 })
    .then(buffer)
    .catch(() => null);
  for (let number = 0, at = 0; backup !== null && number < keyCount; number++) {
    at = backup.indexOf(valueOf(keyOf(prefix, number)), at);
    if (at < 0) throw new Error(`a backup was completed without ${keyOf(prefix, number)}`);
  }
  return backup !== null;
}

/** Writes until the node has a new snapshot. Returns false if the node stops instead. */
async function trySnapshot(client: BalsaClient, node: SupervisedNode): Promise<boolean> {
  const snapshots = (): string[] =>
    readdirSync(join(node.staged.data, "snapshots")).filter((name) => name.endsWith(".snap"));
  const seen = new Set(snapshots());
  const seenBefore = seen.size;
  const isOver = await until(waitMsMax, async () => {
    await client.put("filler", Buffer.alloc(512 * 1024));
    for (const name of snapshots()) seen.add(name);
    // The first may have begun before the damage.
    return seen.size > seenBefore + 1 || !node.isRunning || undefined;
  });
  await client.delete("filler");
  if (isOver === undefined) throw new Error(`${node.id} has made no snapshot`);
  return node.isRunning;
}
