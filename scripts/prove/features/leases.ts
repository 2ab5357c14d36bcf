/**
 * @module
 * Experiment: leases expire on time and never early, also across leader changes.
 */

import { sleep } from "../../../src/base/async/timer.ts";
import { now } from "../../stage/load/load-protocol.ts";
import { post } from "../../stage/member-calls.ts";
import { eventually, leaderOf, newestTerm, rolesOf, type Stage, type StagedNode } from "../../stage/stage.ts";
import { formatCount, formatMs } from "../../stage/table.ts";
import { type Check, check, type Experiment, noneOf, withinMs } from "../experiment.ts";
import { LeaseClients, type ObservedLease } from "./lease-clients.ts";

const quietLeases = 60;
const ttlMsMin = 2_000;
const ttlMsMax = 6_000;
const lateMsMax = 2_000;
const renewedLeases = 20;
/** Longer than any leaderless period in this experiment. */
const renewedTtlMs = 8_000;
const leasesBeforeEach = 15;
const pauseMs = 2_500;
const shortPauseMs = 600;
const settleMs = 1_500;
const giveUpMs = 30_000;

const changes = ["kill -9", "transfer", "SIGSTOP", "kill -9", "transfer"] as const;

export const leases: Experiment = {
  name: "leases",
  claim:
    "A lease never ends early, and its keys go all at once. Under one leader, it ends within 2 s unless thousands are due together.",
  does:
    `Three nodes; ${quietLeases} leases of ${formatMs(ttlMsMin)} to ${formatMs(ttlMsMax)} that are not renewed; then ${renewedLeases} that are renewed, and ` +
    `${leasesBeforeEach} more that are not before each of ${changes.length} changes of leader (${changes.join(", ")}) and after a pause of a follower; ` +
    "every key with a lease is listed every 50 ms.",
  async run(stage: Stage) {
    const nodes = await stage.cluster(3);
    await leaderOf(nodes);
    const quiet = await underOneLeader(nodes);
    return [...quiet, ...(await underChanges(nodes))];
  },
};

async function underOneLeader(nodes: readonly StagedNode[]): Promise<readonly Check[]> {
  const clients = new LeaseClients(nodes);
  await grantMany(clients, quietLeases);
  await eventually(giveUpMs, () => clients.areAllEnded);
  await clients.stop();
  const late = clients.leases.map(
    ({ ended, renewedBy, ttlMs }) => (ended?.by ?? Number.POSITIVE_INFINITY) - renewedBy - ttlMs,
  );
  return [
    ...commonChecks("one leader", clients),
    withinMs("one leader: seen to have ended after their time, latest", lateMsMax, Math.max(...late)),
  ];
}

async function underChanges(nodes: readonly StagedNode[]): Promise<readonly Check[]> {
  const clients = new LeaseClients(nodes);
  const before = await newestTerm(nodes);
  await Promise.all(Array.from({ length: renewedLeases }, () => clients.grant(renewedTtlMs, true)));
  let changed = 0;
  for (const change of changes) {
    await grantMany(clients, leasesBeforeEach);
    changed += (await changeLeader(nodes, change)) ? 1 : 0;
    await sleep(settleMs);
  }
  await pauseBriefly(nodes);
  await leaderOf(nodes);
  const renewedButExpired = clients.leases.filter(({ isKeptAlive, ended }) => isKeptAlive && ended !== null).length;
  await grantMany(clients, 1);
  const settledAt = now();
  await clients.stopKeepAlives();
  await eventually(giveUpMs, () => clients.areAllEnded);
  await clients.stop();
  const late = clients.leases.map(
    ({ ended, renewedBy, ttlMs }) => (ended?.by ?? Number.POSITIVE_INFINITY) - Math.max(settledAt, renewedBy) - ttlMs,
  );
  const terms = (await newestTerm(nodes)) - before;
  return [
    check("changes of leader", `${changes.length}`, `${changed} (${terms} terms)`, changed === changes.length),
    ...commonChecks("leaders change", clients),
    noneOf("leaders change: renewed and ended all the same", renewedButExpired, renewedLeases),
    withinMs(
      "leaders change: ended after the last change and a whole time to live, latest",
      lateMsMax,
      Math.max(...late),
    ),
  ];
}

function commonChecks(when: string, { leases: all, listings, torn }: LeaseClients): readonly Check[] {
  const early = all.filter(isEarly);
  const [worst] = early;
  const example =
    worst === undefined ? "" : ` (${formatMs((worst.ended?.by ?? 0) - worst.renewedFrom)} of ${worst.ttlMs} ms)`;
  const ended = all.filter((lease) => lease.ended !== null).length;
  return [
    check(`${when}: leases that ended`, "all", `${ended} of ${formatCount(all.length)}`, ended === all.length),
    check(`${when}: ended early`, "0", `${early.length}${example}`, early.length === 0),
    check(
      `${when}: listings with some keys of a lease and not others`,
      "0",
      `${torn ?? 0} of ${formatCount(listings)}`,
      torn === null && listings > 0,
    ),
  ];
}

/** Whether the lease expired less than its time to live after its latest acknowledged renewal was sent. */
function isEarly({ ended, renewedFrom, ttlMs }: ObservedLease): boolean {
  return ended !== null && ended.by < renewedFrom + ttlMs;
}

/** Their times to live are spread evenly. */
async function grantMany(clients: LeaseClients, count: number): Promise<void> {
  const ttls = Array.from({ length: count }, (_, at) => Math.round(ttlMsMin + ((ttlMsMax - ttlMsMin) * at) / count));
  await Promise.all(ttls.map((ttlMs) => clients.grant(ttlMs, false)));
}

/** Returns whether another node leads afterwards. */
async function changeLeader(nodes: readonly StagedNode[], how: (typeof changes)[number]): Promise<boolean> {
  const leader = await leaderOf(nodes);
  leader.log(`the leader changes: ${how}`);
  const [other] = nodes.filter((node) => node !== leader);
  switch (how) {
    case "kill -9":
      await leader.kill();
      await leader.start();
      break;
    case "transfer":
      await post(`${leader.url}/cluster/transfer`, { to: other?.id });
      break;
    case "SIGSTOP":
      await leader.pause(pauseMs);
      break;
  }
  return (await leaderOf(nodes)) !== leader;
}

/** Pauses a follower, and then the leader for less than an election timeout. */
async function pauseBriefly(nodes: readonly StagedNode[]): Promise<void> {
  const [leader, follower] = await rolesOf(nodes);
  await follower.pause(pauseMs);
  await leader.pause(shortPauseMs);
}
