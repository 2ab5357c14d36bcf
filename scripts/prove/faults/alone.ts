/**
 * @module
 * Experiment: the gets that a lone node's program serves from memory are linearizable.
 *
 * They are too many for the checker's search, and need none. Each must equal the store's history at the revision that it
 * reports, and that revision must cover every operation which had ended before it began.
 */

import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { sleep } from "../../../src/base/async/timer.ts";
import { textOf } from "../../../src/base/bytes.ts";
import { BalsaClient } from "../../../src/client/index.ts";
import { type BalsaNode, startNode } from "../../../src/index.ts";
import type { Recorded } from "../../history/json-lines.ts";
import { revisionViolations } from "../../history/revisions.ts";
import { Child } from "../../stage/child.ts";
import { localSpecs, type Stage } from "../../stage/stage.ts";
import { atLeast, type Check, type Experiment, none, noneOf } from "../experiment.ts";
import { keys, machineMs, prefix, writeUntil } from "./alone-writers.ts";

const joins = 2;
const phaseMs = 3_000;

export const alone: Experiment = {
  name: "linearizable:alone",
  claim: "The gets that one app serves from memory are linearizable.",
  does:
    "A program with its own node polls a few keys. The program, an HTTP client and another process put and delete them, " +
    `with expiries, leases and ranges. A second member joins, writes and leaves, ${joins} times.`,
  async run(stage) {
    await using node = await startNode({ data: join(stage.directory, "alone"), begin: { kind: "bootstrap" } });
    await node.ready();
    await using overHttp = new BalsaClient({ endpoints: [node.httpUrl] });
    const { revision: since } = await overHttp.put(`${prefix}start`, "");
    const sibling = new Child(process.execPath, [
      fileURLToPath(import.meta.resolve("./alone-writers.ts")),
      node.httpUrl,
    ]);
    stage.defer(() => sibling.process.kill());
    const end = new AbortController();
    const [reads, own, remote, { writes, hitsByPhase }] = await Promise.all([
      readUntil(end.signal, node.client),
      writeUntil(end.signal, node.client, "own"),
      writeUntil(end.signal, overHttp, "http"),
      changeMembers(stage, node).finally(() => end.abort()),
    ]);
    const { code, stdout, stderr } = await sibling.finish();
    if (code !== 0) throw new Error(`the other process failed: ${stderr}`);
    const siblings = JSON.parse(stdout) as Recorded[];
    const writers = [own, remote, siblings, ...writes];
    return [
      atLeast("alone: the fewest writes of a writer", 10, Math.min(...writers.map(({ length }) => length))),
      atLeast("alone: the fewest gets from memory in a phase without a second member", 100, Math.min(...hitsByPhase)),
      ...readChecks(reads, writers.flat(), await historyAfter(since, overHttp)),
    ];
  },
};

interface Read extends Recorded {
  /** A missing key has no revision. It was missing somewhere between the client's revisions before and after. */
  readonly revisionMin: number;
  readonly revision: number;
  readonly wasOverdue: boolean;
}

async function readUntil(signal: AbortSignal, client: BalsaClient): Promise<Read[]> {
  const reads: Read[] = [];
  while (!signal.aborted) {
    const key = keys[reads.length % keys.length] ?? "";
    const [from, wallMs, seen] = [machineMs(), Date.now(), client.revision];
    const found = await client.get(key);
    const value = found === undefined ? null : textOf(found.value);
    const wasOverdue = Number(found?.expires) < wallMs;
    const range = { revisionMin: found?.revision ?? seen, revision: found?.revision ?? client.revision };
    reads.push({ process: "own", key, do: "get", value, from, to: machineMs(), outcome: "ok", ...range, wasOverdue });
  }
  return reads;
}

/** Returns the writes at each second member, and the gets from memory before, between and after those members. */
async function changeMembers(stage: Stage, node: BalsaNode): Promise<{ writes: Recorded[][]; hitsByPhase: number[] }> {
  const writes: Recorded[][] = [];
  const hitsByPhase = [await hitsInPhase(node)];
  const specs = (await localSpecs(joins)).map((spec) => ({ ...spec, id: `second-${spec.id}` }));
  for (const second of stage.createNodesAt(specs)) {
    stage.log(`${second.id} joins`);
    await second.start(["--join", node.httpUrl]);
    await using client = new BalsaClient({ endpoints: [second.url] });
    writes.push(await writeUntil(AbortSignal.timeout(phaseMs), client, second.id));
    await node.client.members.remove(second.id);
    await second.kill();
    hitsByPhase.push(await hitsInPhase(node));
  }
  return { writes, hitsByPhase };
}

async function hitsInPhase({ httpUrl }: BalsaNode): Promise<number> {
  const hits = async (): Promise<number> =>
    Number(/^balsa_memory_reads_total (\d+)$/m.exec(await (await fetch(`${httpUrl}/metrics`)).text())?.[1]);
  const before = await hits();
  await sleep(phaseMs);
  return (await hits()) - before;
}

/** Each key's values in order, with null for none. */
type History = ReadonlyMap<string, readonly { readonly revision: number; readonly value: string | null }[]>;

async function historyAfter(since: number, client: BalsaClient): Promise<History> {
  const history = new Map(keys.map((key) => [key, [{ revision: 0, value: null as string | null }]]));
  const last = await client.put(`${prefix}end`, "");
  for await (const change of client.watch({ prefix }, { since })) {
    if (change.revision >= last.modRevision) break;
    const value = change.kind === "put" ? textOf(change.item.value) : null;
    history.get(textOf(change.key))?.push({ revision: change.revision, value });
  }
  return history;
}

function isInHistory({ key, value, revisionMin, revision }: Read, history: History): boolean {
  const versions = history.get(key) ?? [];
  const first = versions.findLastIndex((version) => version.revision <= revisionMin);
  const last = versions.findLastIndex((version) => version.revision <= revision);
  return versions.slice(first, last + 1).some((version) => version.value === value);
}

function readChecks(reads: readonly Read[], writes: readonly Recorded[], history: History): readonly Check[] {
  const wrong = reads.filter((read) => !isInHistory(read, history));
  const overdue = reads.filter(({ wasOverdue }) => wasOverdue);
  const violations = revisionViolations([...reads, ...writes]);
  const example = ([read]: readonly Read[]): string | null =>
    read === undefined ? null : `${read.key} is ${read.value} at revision ${read.revision}`;
  return [
    noneOf("alone: gets that differ from the store's history", wrong.length, reads.length, example(wrong)),
    none("alone: gets of a key that had expired", overdue.length, example(overdue)),
    none("alone: revisions that go back", violations.length, violations[0]),
  ];
}
