/**
 * @module
 * What happens to production in a run. A seed draws a few of these stories, one after the other.
 */

import type { Core } from "../deploys/cores.ts";
import { newDirectory } from "../deploys/siblings.ts";
import type { Disk, Work } from "../deploys/world.ts";
import type { Fleet } from "./fleet.ts";
import type { StoryName } from "./plan.ts";
import type { Stage } from "./stage.ts";
import { noteRollback, snapshotOf } from "./volumes.ts";

type Story = (stage: Stage) => Work<void>;

export const stories: Readonly<Record<StoryName, Story>> = {
  /** All stop, and others start on empty disks. */
  *redeploy(stage) {
    yield* stage.stop(stage.production);
    stage.production.start();
  },

  /** All stop, and start on their disks. They may be killed and lose the disks soon after. */
  *restart(stage) {
    const { production, random } = stage;
    production.start({ disks: yield* stage.stop(production) });
    if (random.below(2) === 0) return;
    yield* stage.until(() => production.isServing, 20_000);
    yield* stage.pause(random.below(1_500));
    yield* stage.stop(production, { ending: "kill" });
    production.start();
  },

  /** Two processes share a directory. A reload may replace the first, and then all processes stop. */
  *sharedDirectory(stage) {
    const { production, random, ledger, store } = stage;
    const disks = yield* stage.stop(production);
    for (const disk of disks) disk.shared = newDirectory();
    const [first] = production.start({ disks });
    if (first === undefined || !(yield* stage.untilServing())) return;
    const second = production.startSibling(first);
    yield* stage.pause(5_000);
    if (random.below(2) === 0) {
      yield* stage.stop(production, { processes: [first] });
      if (!(yield* stage.until(() => production.isServing, 60_000)))
        ledger.fail("serves in the end", `the second process has not taken over: ${second.instance?.lastWait}`);
      production.startSibling(second);
      yield* stage.pause(5_000);
    }
    const stopped = [...production.running];
    const stopAtMs = stage.nowMs;
    yield* stage.stop(production);
    const { core } = first.disk;
    const isKilled = stopped.some(({ stop }) => stop?.ending === "kill");
    if (!isKilled && core?.lastConfiguration.voters.includes(core.id) === true) {
      const saved = store.arrived.filter(({ finalOf, madeAtMs }) => finalOf === core.id && madeAtMs >= stopAtMs);
      if (saved.length === 0) ledger.fail("a final backup is saved", `neither process of ${first.address} has one`);
      else if (saved.every(({ madeAtMs }) => madeAtMs < core.startedAtMs))
        ledger.fail("a final backup stays final", `a process of ${first.address} has run the node again`);
    }
    for (const disk of disks) disk.shared = undefined;
    production.start({ disks });
  },

  /** The old processes stop while the new ones start or copy the data. */
  *surge(stage) {
    const { production, random } = stage;
    const old = [...production.running];
    production.start();
    yield* stage.pause(random.below(8_000));
    yield* stage.stop(production, { processes: old });
  },

  /** The voters wait for a successor that never comes. */
  *stuckNewcomer(stage) {
    const { production } = stage;
    const old = [...production.running];
    production.start({ count: 1, isStuck: true });
    yield* stage.pause(3_000);
    yield* stage.stop(production, { processes: old });
    yield* stage.stop(production);
    production.start();
  },

  /** The new processes cannot join, so the platform stops the old ones at some time. */
  *changedSecret(stage) {
    const { production, random } = stage;
    const old = [...production.running];
    production.secret += 1;
    production.start();
    yield* stage.pause(random.pick([3_000, 35_000]));
    yield* stage.stop(production, { processes: old });
  },

  /** A deploy on empty disks is rolled back to the disks from before it. */
  *rollback(stage) {
    const { production, random } = stage;
    const disks = yield* stage.stop(production);
    production.start();
    yield* stage.until(() => production.isServing, random.pick([4_000, 60_000, 60_000]));
    yield* stage.pause(random.below(8_000));
    yield* stage.stop(production);
    // Some of the old disks may be gone.
    production.start({ disks: disks.slice(random.pick([0, 0, 1])), count: disks.length });
  },

  /** After a deploy on empty disks, one process is replaced by one on a disk from before the deploy. */
  *oldHost(stage) {
    const { production, cores, ledger } = stage;
    const disk = (yield* stage.stop(production)).find(({ core }) => core !== null);
    production.start();
    if (!(yield* stage.untilServing()) || !disk?.core) return;
    const { core } = disk;
    const logged = ledger.acknowledgedAmong(cores.writesOf(core, "logged"));
    yield* stage.stop(production, { processes: stage.voters().slice(0, 1) });
    const processes = production.start({ disks: [disk] });
    const serves = yield* stage.until(() => production.isServing, 60_000);
    const [cluster] = ledger.ranked(false);
    const lost = logged.find((write) => cluster !== undefined && !ledger.has(cluster, write));
    if (disk.replaced === core && lost !== undefined && !ledger.hasForked)
      ledger.fail("no write is lost", `the disk with ${lost} was given up without a choice`);
    if (serves) return;
    // The operator keeps the cluster that runs.
    yield* stage.stop(production, { processes, ending: "kill" });
    production.start({ count: 1 });
  },

  /** An app with the defaults runs alone, and its successor starts before it stops. No operator helps. */
  *twoLoneApps(stage) {
    const { nowMs, store, ledger, random } = stage;
    function* serve(app: Fleet): Work<void> {
      const serves = yield* stage.until(() => app.isServing, 120_000);
      if (!serves && store.faultMsSince(nowMs) === 0 && store.damaged.size === 0 && !ledger.hasForked)
        ledger.fail("serves in the end", `an app that runs alone waits: ${app.running[0]?.instance?.lastWait}`);
      yield* stage.pause(random.below(15_000));
    }
    const first = stage.newFleet("first", true);
    first.start();
    yield* serve(first);
    const second = stage.newFleet("second", true);
    second.start();
    yield* stage.pause(random.pick([3_000, 20_000, 45_000]));
    yield* stage.stop(first);
    yield* serve(second);
    yield* stage.stop(second);
  },

  /** Some or all processes are killed in the middle of a founding, and may lose their disks. */
  *brokenStart(stage) {
    const { production, random } = stage;
    yield* stage.stop(production);
    production.start();
    const isFounding = (): boolean => production.running.some(({ disk }) => disk.record?.stage.kind === "promised");
    yield* stage.until(isFounding, 60_000);
    yield* stage.pause(random.below(3_000));
    const processes = production.running.slice(random.below(production.running.length));
    const disks = yield* stage.stop(production, { processes, ending: random.pick(["kill", "signal"] as const) });
    production.start({ disks: random.pick([disks, undefined]), count: disks.length });
  },

  *crashLoop(stage) {
    const { production, random } = stage;
    const ending = random.pick(["exception", "exception", "kill"] as const);
    for (let crashes = ending === "kill" ? 2 : 4; crashes > 0; crashes--) {
      yield* stage.stop(production, { ending });
      production.start();
      yield* stage.until(() => production.isServing, 60_000);
      yield* stage.pause(random.below(4_000));
    }
  },

  /** A majority of the voters is killed and replaced. Their disks may return after the recovery. */
  *lostQuorum(stage) {
    const { production, random } = stage;
    const voters = stage.voters();
    const processes = voters.slice(0, Math.ceil(voters.length / 2));
    const disks: readonly Disk[] = yield* stage.stop(production, { processes, ending: "kill" });
    const replacements = production.start({ count: disks.length });
    if (random.below(3) > 0 || !(yield* stage.untilServing())) return;
    yield* stage.stop(production, { processes: replacements });
    production.start({ disks });
  },

  *absentVoter(stage) {
    const disks = yield* stage.stop(stage.production, { processes: stage.voters().slice(0, 1) });
    yield* stage.pause(stage.random.below(25_000));
    stage.production.start({ disks });
  },

  /** One voter is killed, and the others go on. They then stop, and only the first one's disk remains. */
  *staleSurvivor(stage) {
    const { production, random } = stage;
    const disks = yield* stage.stop(production, { processes: stage.voters().slice(0, 1), ending: "kill" });
    yield* stage.pause(random.below(10_000));
    const lost = yield* stage.stop(production);
    production.start({ disks });
    production.start({ count: lost.length });
  },

  /** The same code runs alone elsewhere, also while production is redeployed. */
  *laptop(stage) {
    const { production, random } = stage;
    const laptop = stage.newFleet("laptop", true);
    laptop.start();
    yield* stage.pause(random.below(15_000));
    const isDown = random.below(2) === 0;
    if (isDown) yield* stage.stop(production);
    yield* stage.pause(random.below(5_000));
    yield* stage.stop(laptop);
    if (isDown) production.start();
  },

  /** Another fleet with the same name and destination runs for a while. Deletions fail in the first half of that time. */
  *staging(stage) {
    const staging = stage.newFleet("staging", false);
    staging.start();
    const runMs = stage.random.pick([10_000, 50_000, 80_000]);
    stage.store.deletesFromMs = stage.nowMs + runMs / 2;
    yield* stage.pause(runMs);
    yield* stage.stop(staging);
  },

  /** The platform starts the new fleet, which cannot see the old one, before it stops that. */
  *overlap(stage) {
    const old = stage.production;
    stage.production = stage.newFleet("next", false);
    stage.production.start();
    yield* stage.until(() => stage.production.isServing, stage.random.pick([5_000, 45_000]));
    yield* stage.pause(stage.random.below(5_000));
    yield* stage.stop(old);
  },

  /** Production and staging start at the same time. */
  *race(stage) {
    const { production } = stage;
    const staging = stage.newFleet("staging", false);
    yield* stage.stop(production);
    production.start();
    staging.start();
    yield* stage.until(() => production.isServing || staging.isServing, 60_000);
    yield* stage.pause(stage.random.below(15_000));
    yield* stage.stop(staging);
  },

  /** All volumes return to a snapshot, which was taken while the cluster ran or was stopped. The store may be down. */
  *oldDisks(stage) {
    const { production, random, cores, store, ledger } = stage;
    const clusterId = cores.leaders.find(({ id }) =>
      stage.voters().some(({ disk }) => disk.core?.id === id),
    )?.clusterId;
    const stopped = random.below(2) === 0 ? yield* stage.stop(production) : null;
    const putBack = snapshotOf(stopped ?? production.running.map(({ disk }) => disk));
    const writesBefore = cores.acknowledged.length;
    stage.isBusy = false;
    if (stopped !== null) production.start({ disks: stopped });
    if (!(yield* stage.untilServing())) return;
    stage.isBusy = true;
    yield* stage.pause(random.pick([500, 500, 8_000, 65_000]));
    stage.isBusy = random.below(2) === 0;
    // An operator may have replaced the cluster meanwhile.
    if (clusterId === undefined || ledger.ranked(false)[0]?.id !== clusterId) return;
    yield* stage.stop(production);
    // An upload that outlasts its process, and the return of the volumes too, can go unnoticed.
    yield* stage.until(() => !store.hasRequestFrom(stage.nowMs), Infinity);
    const disks = putBack();
    const undone = cores.acknowledged.slice(writesBefore).map(({ write }) => write);
    noteRollback(stage, { clusterId, disks, undone });
    if (random.below(2) === 0) store.startFault(random.pick(["down", "hung"] as const), random.pick([9_000, 25_000]));
    stage.isBusy = random.below(4) > 0;
    // The last instance may start late, and then be the only one that reaches the store.
    production.start({ disks: disks.slice(1) });
    yield* stage.pause(disks.length > 2 ? random.pick([0, 12_000]) : 0);
    production.start({ disks: disks.slice(0, 1) });
    if (!(yield* stage.untilServing())) return;
    yield* stage.until(() => store.faultMsSince(stage.nowMs - 25_000) === 0, Infinity);
    yield* requireNoticed(stage);
    // The abandoned backups also have writes from before the snapshot, which no founding gets until the next backup.
    yield* stage.pause(10_000);
  },

  /** All stop, and some of the latest backups turn out to be damaged. */
  *damage(stage) {
    const { production, random, store } = stage;
    yield* stage.stop(production);
    const backups = store.backups.filter(({ isAlone }) => !isAlone);
    for (const backup of backups.slice(-1 - random.below(4))) if (random.below(4) > 0) store.damaged.add(backup);
    production.start();
  },

  /** Minutes or hours pass between changes, restarts and deploys. */
  *hoursPass(stage) {
    const { production, random, store } = stage;
    const minutesMax = random.pick([3, 20, 400]);
    for (let rounds = 7; rounds > 0; rounds--) {
      store.skippedMs += random.below(minutesMax * 60_000);
      stage.isBusy = random.below(4) > 0;
      const move = random.pick(["wait", "restart", "redeploy", "redeploy"] as const);
      yield* stage.pause(move === "wait" ? 62_000 : random.below(3_000));
      if (move === "wait") continue;
      const disks = yield* stage.stop(production);
      production.start(move === "restart" ? { disks } : {});
      if (!(yield* stage.untilServing())) return;
      yield* stage.pause(2_000);
    }
  },

  /** All are killed, at a moment that no backup is timed for. */
  *killAll(stage) {
    yield* stage.pause(stage.random.below(stage.random.pick([3_000, 70_000])));
    yield* stage.stop(stage.production, { ending: "kill" });
    stage.production.start();
  },

  /** The volumes return by seconds, which only change files show. All may be killed soon after, and lose their disks. */
  *briefRollback(stage) {
    const { production, random, cores, store, ledger } = stage;
    const clusterId = ledger.ranked(false)[0]?.id;
    if (clusterId === undefined || stage.voters().some(({ disk }) => disk.core?.clusterId !== clusterId)) return;
    const putBack = snapshotOf(production.running.map(({ disk }) => disk));
    const writesBefore = cores.acknowledged.length;
    // After a restart, both histories use the same term.
    if (random.below(2) === 0) production.start({ disks: yield* stage.stop(production, { ending: "kill" }) });
    if (!(yield* stage.untilServing()) || ledger.ranked(false)[0]?.id !== clusterId) return;
    stage.isBusy = true;
    yield* stage.pause(1_000 + random.below(random.pick([2_000, 12_000])));
    yield* stage.stop(production, { ending: "kill" });
    yield* stage.until(() => !store.hasRequestFrom(stage.nowMs), Infinity);
    const disks = putBack();
    noteRollback(stage, { clusterId, disks, undone: cores.acknowledged.slice(writesBefore).map(({ write }) => write) });
    stage.isBusy = random.below(4) > 0;
    stage.mayStartFault();
    production.start({ disks });
    if (!(yield* stage.untilServing())) return;
    // A rollback can go unnoticed if the first leader stops before it has reached the store.
    yield* stage.until(() => store.faultMsSince(stage.nowMs - 25_000) === 0, Infinity);
    if (random.below(3) === 0) yield* requireNoticed(stage);
    yield* stage.pause(1_000 + random.below(random.pick([3_000, 40_000])));
    yield* stage.stop(production, { ending: "kill" });
    production.start();
  },

  /** All are killed, and one of the latest change files turns out to be damaged. */
  *damagedChanges(stage) {
    const { production, random, store } = stage;
    yield* stage.stop(production, { ending: "kill" });
    const file = store.changes.filter(({ isAlone }) => !isAlone).at(-1 - random.below(5));
    if (file !== undefined) store.damaged.add(file);
    production.start();
  },

  /** After a deploy, the store rejects one upload: the new cluster's first backup. All are killed later. */
  *rejectedFirstBackup(stage) {
    const { store } = stage;
    yield* stage.stop(stage.production);
    store.rejectsNextBackup = true;
    const leader = yield* startWithoutFault(stage);
    // A voter may wait for its turn, and retries after 5 s.
    if (leader !== undefined) yield* killAfterBackup(stage, leader, 10_000);
    store.rejectsNextBackup = false;
  },

  /** Soon after a deploy, an operator compacts the history, including unsaved changes. All are killed later. */
  *compaction(stage) {
    const { cores, random } = stage;
    yield* stage.stop(stage.production);
    const leader = yield* startWithoutFault(stage);
    if (leader === undefined) return;
    requireFirstBackup(stage, leader);
    yield* stage.pause(4_000 + random.below(8_000));
    cores.compactedRevisions.set(leader.clusterId, cores.revisionOf(leader));
    stage.log(`the history is compacted up to ${cores.revisionOf(leader)}`);
    yield* killAfterBackup(stage, leader, 3_000);
  },
};

/** Starts production under a write load. Returns its leader, unless a fault of the store has met the new processes. */
function* startWithoutFault(stage: Stage): Work<Core | undefined> {
  const { production, cores, store, nowMs } = stage;
  stage.isBusy = true;
  production.start();
  if (!(yield* stage.untilServing()) || store.faultMsSince(nowMs) > 0) return undefined;
  return cores.leaders.find((leader) => production.running.some(({ instance }) => instance?.core === leader));
}

/** Call it once the new processes are ready. An upload of half a second fits even into their shorter wait. */
function requireFirstBackup({ store, ledger }: Stage, { clusterId }: Core): void {
  if (store.plan.uploadMs <= 500 && !store.arrived.some((backup) => backup.clusterId === clusterId))
    ledger.fail("a kill costs a second", `${clusterId} is ready before its first backup`);
}

/** Shipping has `waitMs` and the time of three uploads to get the backup that it needs. */
function* killAfterBackup(stage: Stage, { clusterId }: Core, waitMs: number): Work<void> {
  const dueMs = waitMs + 3 * stage.store.plan.uploadMs;
  stage.checker.continuous.expectBackup(clusterId, stage.nowMs + dueMs);
  yield* stage.pause(dueMs + stage.random.below(20_000));
  yield* stage.stop(stage.production, { ending: "kill" });
  stage.production.start();
}

function* requireNoticed(stage: Stage): Work<void> {
  const { checker, ledger } = stage;
  yield* stage.until(() => checker.unnamedRollback() === undefined, stage.reportMs);
  const unnamed = checker.unnamedRollback();
  if (unnamed !== undefined) ledger.fail("a rollback is noticed", `no line names ${unnamed}`);
}
