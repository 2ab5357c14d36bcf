/**
 * @module
 * What happens around a late deploy. Each seed runs one of these scenarios, and no operator acts.
 */

import type { Work } from "../deploys/world.ts";
import { healMsMax, type LateDeploy } from "./deploy.ts";

export const scenarioNames = [
  "undisturbed",
  "killedVoters",
  "listedVotersReturn",
  "unlistedVotersReturn",
  "secondFleet",
  "silentDestination",
  "damagedBackup",
  "crashes",
  "lostDisk",
  "longOutage",
] as const;
export type ScenarioName = (typeof scenarioNames)[number];

export const scenarios: Readonly<Record<ScenarioName, (deploy: LateDeploy) => Work<void>>> = {
  *undisturbed(deploy) {
    yield* deploy.loseRace();
    yield* deploy.requireHealing();
  },

  /** No final backups are saved. */
  *killedVoters(deploy) {
    yield* deploy.loseRace("kill");
    yield* deploy.requireLeaderOrError();
  },

  /** Some or all old disks return to the fleet, possibly while the destination is down. */
  *listedVotersReturn(deploy) {
    const { stage } = deploy;
    const { production, random, store, ledger } = stage;
    const old = yield* deploy.loseRace();
    const disks = old.slice(random.pick([0, random.below(old.length)]));
    const cores = disks.map(({ core }) => core);
    yield* untilAnyPhase(deploy);
    const [current] = ledger.ranked(false);
    const isReplaced = production.isServing && current?.id !== deploy.clusterId;
    // Only a replacement takes the old voters in. After an ordinary restore, they wait for an operator.
    if (!deploy.hasLateNewcomer) return;
    const isDown = random.below(2) === 0;
    if (isDown) store.startFault("down", 20_000);
    production.start({ disks });
    yield* stage.pause(isDown ? 0 : random.pick([0, 3_000, 40_000]));
    yield* deploy.requireHealing();
    if (isReplaced && disks.some(({ replaced }, at) => replaced !== cores[at]))
      ledger.fail("old files stay", "a node that has returned was not set aside");
  },

  /** Some or all old disks run for a while in a fleet of their own. */
  *unlistedVotersReturn(deploy) {
    const { stage } = deploy;
    const { random } = stage;
    const disks = yield* deploy.loseRace();
    yield* untilAnyPhase(deploy);
    const old = stage.newFleet("old", false);
    old.start({ disks: disks.slice(random.pick([0, 0, 1])) });
    yield* stage.until(() => old.isServing, random.pick([0, 3_000, 40_000, 40_000]));
    if (random.below(3) > 0) stage.store.startFault("slow", 3_000, stage.production.world);
    deploy.resume();
    yield* stage.pause(random.pick([10_000, 40_000]));
    yield* stage.stop(old);
    yield* deploy.requireHealing();
  },

  /** Empty instances elsewhere restore from the same destination. Production may then be unable to reach that. */
  *secondFleet(deploy) {
    const { stage } = deploy;
    const { production, random, store } = stage;
    yield* deploy.loseRace();
    yield* untilAnyPhase(deploy);
    // An ordinary restore cannot tell a paused majority from a stopped one. That is only detected.
    if (!deploy.hasLateNewcomer || deploy.hasPausedMajority) return;
    const second = stage.newFleet("second", false);
    second.start();
    const hasRestored = yield* stage.until(() => second.isServing, random.pick([0, 2_000, 45_000, 45_000]));
    if (hasRestored && random.below(3) > 0) store.startFault(random.pick(["slow", "down"]), 20_000, production.world);
    deploy.resume();
    yield* stage.pause(45_000);
    if (!(yield* stage.until(() => production.isServing || second.isServing, healMsMax))) deploy.failToServe();
  },

  *silentDestination(deploy) {
    const { random, store } = deploy.stage;
    yield* deploy.loseRace();
    if (random.below(4) > 0) yield* deploy.untilStep(true);
    store.startFault(random.pick(["down", "hung", "slow"]), random.pick([8_000, 45_000]));
    yield* deploy.requireHealing();
  },

  /** Some or all final backups are damaged, until they are replaced by intact copies. */
  *damagedBackup(deploy) {
    const { random, store } = deploy.stage;
    yield* deploy.loseRace();
    for (const backup of store.backups) if (backup.finalOf !== null && random.below(4) > 0) store.damaged.add(backup);
    yield* deploy.requireLeaderOrError();
    store.damaged.clear();
    yield* deploy.requireHealing();
  },

  /** One process or all are killed at some steps of the recovery, and restart on their disks. */
  *crashes(deploy) {
    const { stage } = deploy;
    const { production, random } = stage;
    yield* deploy.loseRace();
    for (let crashes = 1 + random.below(3); crashes > 0; crashes--) {
      const process = yield* deploy.untilStep(true);
      if (process === undefined) break;
      const processes = random.pick([[process], production.running]);
      production.start({ disks: yield* stage.stop(production, { processes, ending: "kill" }) });
    }
    yield* deploy.requireHealing();
  },

  /** A process is killed at some step of the recovery, and an empty one takes its place. */
  *lostDisk(deploy) {
    const { stage } = deploy;
    yield* deploy.loseRace();
    const process = yield* deploy.untilStep();
    if (process === undefined) return;
    yield* stage.stop(stage.production, { processes: [process], ending: "kill" });
    stage.production.start({ count: 1 });
    yield* deploy.requireLeaderOrError();
  },

  /** No deploy: all voters are down for five minutes. The other instances run or restart, and new ones start. */
  *longOutage(deploy) {
    const { stage } = deploy;
    const { production, random, ledger } = stage;
    const voters = stage.voters();
    const others = production.running.filter((process) => !voters.includes(process));
    // Otherwise they would take over.
    for (const { instance } of others) instance?.pause();
    const disks = yield* stage.stop(production, { processes: voters });
    deploy.resume();
    yield* stage.pause(5_000);
    if (others.length > 0) production.start({ count: production.world.plan.expect });
    yield* stage.pause(5_000);
    const processes = others.slice(random.below(others.length + 1));
    production.start({ disks: yield* stage.stop(production, { processes }) });
    yield* stage.pause(300_000);
    if (ledger.clusters.size > 1) ledger.fail("only a late deploy is recovered", "the cluster was replaced");
    production.start({ disks });
    if (!(yield* stage.until(() => production.isServing, healMsMax))) deploy.failToServe();
  },
};

/** Returns before the recovery, with a process paused in the middle of it, or after it. */
function* untilAnyPhase(deploy: LateDeploy): Work<void> {
  const phase = deploy.stage.random.pick(["before", "during", "during", "during", "after"]);
  if (phase === "during" || deploy.claimStep !== undefined) yield* deploy.untilStep();
  else if (phase === "after") yield* deploy.requireHealing();
}
