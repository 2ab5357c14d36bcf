/**
 * @module
 * Experiment: the histories of three and of five nodes under faults are linearizable, with each key as a register.
 */

import { mkdtempSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { checkHistory, type Report } from "../../history/check.ts";
import { explain } from "../../history/explain.ts";
import { historyOf, type Recorded, writeJsonLines } from "../../history/json-lines.ts";
import { revisionViolations } from "../../history/revisions.ts";
import { leaderOf, type Stage } from "../../stage/stage.ts";
import { formatCount, formatMs } from "../../stage/table.ts";
import { type Check, check, type Experiment, none, note } from "../experiment.ts";
import { alone } from "./alone.ts";
import { type Injected, injectFaults, type Resumption, resumptionsOf } from "./faults.ts";
import { HistoryClients } from "./history-clients.ts";
import { httpKeys } from "./http-keys.ts";
import { PeerNetwork } from "./peer-network.ts";

const defaultSeconds = 60;
const lanes = 4;
const clientsPerLane = 8;
const sizes = [3, 5] as const;

export const linearizable: Experiment = {
  name: "linearizable",
  claim: "Reads and writes of one key are linearizable, whatever is killed, paused or cut off.",
  does:
    `Three nodes, then five, ${defaultSeconds} s together (--seconds N): ${lanes} keys at a time with ${clientsPerLane} clients each, who get, ` +
    "put, delete and compare-and-set on random nodes, while nodes are killed and started again, paused, and cut off from " +
    "each other in eight shapes. What every client saw goes to a file and to the checker. Then `linearizable:alone`.",
  parts: [alone],
  async run(stage: Stage, { seconds = defaultSeconds }) {
    const directory = mkdtempSync(join(tmpdir(), "balsa-history-"));
    const checks: Check[] = [];
    for (const size of sizes) {
      const forMs = (seconds / sizes.length) * 1_000;
      checks.push(...(await underFaults(stage, size, forMs, join(directory, `${size}-nodes.jsonl`))));
    }
    return [...checks, ...(await alone.run(stage, {}))];
  },
};

/** Writes the history to `path`. */
async function underFaults(stage: Stage, size: number, forMs: number, path: string): Promise<readonly Check[]> {
  const network = new PeerNetwork();
  const nodes = await stage.cluster(size, (id, port) => network.addProxy(id, port));
  const clients = new HistoryClients({ nodes, lanes, clientsPerLane, prefix: `n${size}`, protocol: httpKeys() });
  let injected: readonly Injected[] = [];
  const startedAt = performance.now();
  try {
    await leaderOf(nodes);
    injected = await injectFaults(nodes, network, forMs);
    await clients.stop();
    nodes[0]?.log("reading all keys once more");
    await clients.readAll();
  } finally {
    await clients.stop();
    // Write the history even if the nodes failed: it helps with debugging.
    writeFileSync(path, writeJsonLines(clients.recorded));
    process.stdout.write(
      `  ${size} nodes, ${formatMs(performance.now() - startedAt)}: the history is in ${path} (npm run check-history -- ${path})\n`,
    );
  }
  await Promise.all(nodes.map((node) => node.kill()));
  await network.close();
  stage.log("checking the history");
  return historyChecks(`${size} nodes`, clients.recorded, injected);
}

export function historyChecks(
  name: string,
  recorded: readonly Recorded[],
  injected: readonly Injected[],
): readonly Check[] {
  const report = checkHistory(historyOf(recorded));
  if (report.verdict !== "linearizable") process.stdout.write(`  ${name}: ${explain(report)}`);
  const violations = revisionViolations(recorded);
  const resumptions = resumptionsOf(recorded, injected);
  const resumption = (what: string, majority: boolean): Check =>
    note(what, slowest(resumptions.filter(({ fault }) => fault.leavesMajority === majority)));
  return [
    { what: `${name}: operations`, wanted: "every kind", measured: kindsOf(recorded), holds: hasEveryKind(recorded) },
    note(
      `${name}: ok / failed / unknown`,
      ["ok", "failed", "unknown"].map((outcome) => formatCount(countOf(recorded, outcome))).join(" / "),
    ),
    { what: `${name}: faults`, wanted: "some", measured: summary(injected), holds: injected.length > 0 },
    note(`${name}: longest time without an acknowledged write`, formatMs(longestGap(recorded))),
    resumption(`${name}: writes again after a fault that leaves a majority`, true),
    resumption(`${name}: writes again after the end of one that leaves none`, false),
    none(`${name}: revisions that go back, or differ for one value`, violations.length, violations[0]),
    check(`${name}: the history is`, "linearizable", decisionOf(report), report.verdict === "linearizable"),
  ];
}

function decisionOf({ verdict: decision, keys, configurations }: Report): string {
  return `${decision} (${formatCount(keys)} keys, ${formatCount(configurations)} configurations met)`;
}

const kinds = ["get", "put", "delete", "compareAndSet"] as const;

function kindsOf(recorded: readonly Recorded[]): string {
  const counts = kinds.map(
    (kind) => `${formatCount(recorded.filter((operation) => operation.do === kind).length)} ${kind}`,
  );
  return counts.join(", ");
}

/** Also requires every kind of result: a history without failed compareAndSets would prove little about them. */
function hasEveryKind(recorded: readonly Recorded[]): boolean {
  const seen = new Set(
    recorded.filter(({ outcome }) => outcome === "ok").map((operation) => `${operation.do} ${operation.answer ?? ""}`),
  );
  const wanted = ["get ", "put ", "delete true", "delete false", "compareAndSet true", "compareAndSet false"];
  return wanted.every((kind) => seen.has(kind));
}

function countOf(recorded: readonly Recorded[], outcome: string): number {
  return recorded.filter((operation) => operation.outcome === outcome).length;
}

/** `3 kill -9 of the leader, …`. */
function summary(injected: readonly Injected[]): string {
  const names = [...new Set(injected.map(({ name }) => name))];
  const counts = names.map((name) => `${injected.filter((other) => other.name === name).length} ${name}`);
  return `${injected.length}: ${counts.join(", ")}`;
}

/** The three longest. */
function slowest(resumptions: readonly Resumption[]): string {
  const longest = resumptions.toSorted((a, b) => b.ms - a.ms).slice(0, 3);
  const texts = longest.map(({ fault, ms, isCutShort }) =>
    isCutShort ? `over ${formatMs(ms)} (${fault.name}, until the next fault)` : `${formatMs(ms)} (${fault.name})`,
  );
  return texts.length === 0 ? "none" : texts.join(", ");
}

/** The longest time between two acknowledged writes, over all keys and clients. */
function longestGap(recorded: readonly Recorded[]): number {
  const acknowledged = recorded
    .filter((operation) => operation.do !== "get" && operation.outcome === "ok")
    .map(({ to }) => to ?? 0)
    .sort((a, b) => a - b);
  return acknowledged.reduce((longest, at, index) => Math.max(longest, at - (acknowledged[index - 1] ?? at)), 0);
}
