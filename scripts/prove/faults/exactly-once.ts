/**
 * @module
 * Experiment: clients retry every write that gets no response, while leaders are killed repeatedly.
 */

import { sleep } from "../../../src/base/async/timer.ts";
import { now } from "../../stage/load/load-protocol.ts";
import { leaderOf, type Stage, type StagedNode } from "../../stage/stage.ts";
import { formatCount } from "../../stage/table.ts";
import { atLeast, type Check, check, type Experiment, note, type RunOptions } from "../experiment.ts";
import { type Counter, KeyedClients, twinOf } from "./keyed-clients.ts";

const defaultSeconds = 60;
const killEveryMs = 2_000;
const countersEach = 4;
const clientsPerCounter = 3;
const repeatedMin = 100;
const kinds = ["put", "compareAndSet", "transaction"] as const;

export const exactlyOnce: Experiment = {
  name: "exactly-once",
  claim:
    "A write under an Idempotency-Key or in a session that is sent again, however often and wherever, is applied once.",
  does:
    `Three nodes; ${kinds.length * countersEach * clientsPerCounter} clients count up by plain puts, compare-and-set and transactions for ` +
    `${defaultSeconds} s, with time-outs of milliseconds, half of them by keys and half in sessions, and retry on another node without a response; kill -9 of the leader every ` +
    `${killEveryMs / 1_000} s; then every counter is read on each node.`,
  async run(stage: Stage, { seconds = defaultSeconds }: RunOptions) {
    const nodes = await stage.cluster(3);
    const counters = kinds.flatMap((kind) =>
      Array.from({ length: countersEach }, (_, at) => ({
        kind,
        key: `${kind}-${at}`,
        names: at % 2 === 0 ? ("keys" as const) : ("session" as const),
      })),
    );
    await leaderOf(nodes);
    const clients = new KeyedClients(
      nodes.map(({ url }) => url),
      counters,
      clientsPerCounter,
    );
    let kills = 0;
    // A slow machine needs longer for the fewest kills that make the run meaningful.
    const killsMin = Math.floor((seconds * 1_000) / killEveryMs / 3);
    for (const endAt = now() + seconds * 1_000; now() < endAt || kills < killsMin; kills += 1)
      await killLeader(nodes, now() + killEveryMs);
    await leaderOf(nodes);
    await clients.stop();
    return [...workChecks(clients, kills), ...(await counterChecks(nodes, clients.counters))];
  },
};

/** Kills and restarts the leader. Resolves at `until` or when the node is ready, whichever is later. */
async function killLeader(nodes: readonly StagedNode[], until: number): Promise<void> {
  const leader = await leaderOf(nodes);
  await leader.kill();
  await leader.start();
  await sleep(Math.max(0, until - now()));
}

function workChecks({ counts }: KeyedClients, kills: number): readonly Check[] {
  return [
    note("leaders killed", String(kills)),
    note("requests sent", formatCount(counts.sent)),
    atLeast("retried after an unknown outcome", repeatedMin, counts.repeatedUnknown),
    atLeast("those of them in a session", repeatedMin / 4, counts.repeatedInSession),
    note("retried after a rejection", formatCount(counts.repeatedRejected)),
    note("conditions that failed", formatCount(counts.conflicts)),
    check("unexpected responses", "0", counts.unexpected ?? "0", counts.unexpected === null),
  ];
}

async function counterChecks(nodes: readonly StagedNode[], counters: readonly Counter[]): Promise<readonly Check[]> {
  const checks: Check[] = [];
  for (const kind of kinds) {
    const of = counters.filter((counter) => counter.kind === kind);
    const total = of.reduce((sum, { acknowledged }) => sum + acknowledged, 0);
    let [lost, doubled] = [0, 0];
    for (const node of nodes) {
      for (const { key, acknowledged } of of) {
        for (const counted of await countsOf(node, kind, key)) {
          lost += Math.max(0, acknowledged - counted);
          doubled += Math.max(0, counted - acknowledged);
        }
      }
    }
    const measured = `${lost} / ${doubled} of ${formatCount(total)} acknowledged`;
    checks.push(
      check(`${kind}: lost / doubled on ${nodes.length} nodes`, "0 / 0", measured, lost + doubled === 0 && total > 0),
    );
  }
  return checks;
}

/** Independent counts of a counter's increments: its version, and its value or its twin's version. */
async function countsOf(node: StagedNode, kind: Counter["kind"], key: string): Promise<readonly number[]> {
  const { version, value } = await recordOf(node, key);
  if (kind === "compareAndSet") return [version, Number(value)];
  if (kind === "transaction") return [version, (await recordOf(node, twinOf(key))).version];
  return [version];
}

async function recordOf(node: StagedNode, key: string): Promise<{ readonly version: number; readonly value: string }> {
  const response = await fetch(`${node.url}/key/${key}`, { headers: { accept: "application/json" } });
  if (response.status === 404) return { version: 0, value: "0" };
  return (await response.json()) as { version: number; value: string };
}
