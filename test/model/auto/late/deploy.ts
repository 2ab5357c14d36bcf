/**
 * @module
 * A deploy whose late newcomers are paused until the old processes have gone, and the moves that disturb its recovery.
 */

import { isMajority } from "../../../../src/auto/backups/replacing.ts";
import type { LoopInput } from "../../../../src/auto/loop/effects.ts";
import type { Ending } from "../deploys/plan.ts";
import type { SimProcess } from "../deploys/process.ts";
import type { Disk, Work } from "../deploys/world.ts";
import type { Stage } from "../fleets/stage.ts";

/** Covers a request that hangs for two minutes, the wait for a crashed founding, and a few attempts. */
export const healMsMax = 400_000;

export interface Race {
  /** Whether a second deploy replaces the newcomers. */
  readonly hasSecondDeploy: boolean;
  /** Whether the seed draws newcomers that are never paused, and that the old processes wait for. */
  readonly hasPunctual: boolean;
}

export class LateDeploy {
  readonly stage: Stage;
  /** The cluster from before the deploy. */
  readonly clusterId: string;
  /** The step at which the recovery is disturbed, counted from its claim. Undefined for a random one. */
  readonly claimStep: number | undefined;
  readonly #old: readonly SimProcess[];
  readonly #race: Race;
  readonly #metCluster = new Set<Disk>();
  readonly #sawLeader = new Set<Disk>();
  readonly #wasReady: Set<Disk>;

  /** Production must be serving. */
  constructor(stage: Stage, claimStep: number | undefined, race: Race) {
    this.claimStep = claimStep;
    this.#race = race;
    this.stage = stage;
    this.clusterId = stage.cores.leaders[0]?.clusterId ?? "";
    this.#old = [...stage.production.running];
    this.#wasReady = new Set(this.#old.map(({ disk }) => disk));
  }

  /** Condition 2, by what the processes have seen rather than by what they have recorded. */
  get hasLateNewcomer(): boolean {
    const disks = this.stage.production.running.map(({ disk }) => disk);
    const newcomers = disks.filter((disk) => !this.#wasReady.has(disk));
    const areAllNew = disks.every((disk) => newcomers.includes(disk) || this.#isNewVoter(disk));
    const late = areAllNew ? this.#metCluster : this.#sawLeader;
    return newcomers.some((disk) => late.has(disk));
  }

  /** Whether the paused nodes could continue their cluster, alone or with punctual voters that wait for them. */
  get hasPausedMajority(): boolean {
    const paused = this.stage.production.running.flatMap(({ instance }) => (instance?.isPaused && instance.core) || []);
    const ids = paused.map(({ id }) => id);
    const waiting = this.stage.production.running
      .filter(({ disk, instance }) => this.#race.hasPunctual && !instance?.isPaused && this.#isInOldCluster(disk))
      .flatMap(({ instance }) => instance?.core ?? []);
    const waitingIds = waiting.map(({ id }) => id);
    // A paused node may not know of its promotion yet.
    return [...paused, ...waiting].some(
      ({ lastConfiguration: { voters } }) =>
        isMajority([...ids, ...waitingIds], voters) && !isMajority(waitingIds, voters),
    );
  }

  /** Call it after every tick. */
  observe(): void {
    for (const { disk, instance } of this.stage.production.running) {
      if (instance === null || instance.isPaused || !this.#isInOldCluster(disk)) continue;
      const { isReady, polls, task } = instance.state;
      this.#metCluster.add(disk);
      if (isReady) this.#wasReady.add(disk);
      const nodes = [...polls.latest.values()].flatMap((poll) => ("status" in poll ? (poll.status.node ?? []) : []));
      const isLed = nodes.some((node) => node.clusterId === this.clusterId && node.state === "voter" && node.hasLeader);
      if (isLed && (task === null || task.kind === "startNode")) this.#sawLeader.add(disk);
    }
  }

  /** Returns the old disks that still hold a node. The late newcomers stay paused. */
  *loseRace(ending?: Ending): Work<Disk[]> {
    const { stage } = this;
    const { production, random } = stage;
    const newcomers = production.start();
    const punctual = this.#race.hasPunctual ? this.#drawPunctual(newcomers) : [];
    // A pause during the join comes after the first poll, which has shown a leader.
    const missesLeader = punctual.length > 0 && random.below(3) > 0;
    const late = newcomers.filter((process) => !punctual.includes(process));
    if (missesLeader) production.world.pausesBefore = (disk) => late.some((process) => process.disk === disk);
    const pauses = missesLeader ? [] : late.map((process) => this.#pauseDuringJoin(process));
    const stop = this.#stopOld(punctual, random.below(random.pick([2_000, 8_000])), ending);
    for (; stop.next().done !== true; yield) for (const pause of pauses) pause.next();
    // A punctual voter shows its lost leader until its election timeout.
    if (missesLeader) yield* stage.pause(random.pick([1_000, 5_000, 5_000]));
    production.world.pausesBefore = undefined;
    if (this.#race.hasSecondDeploy) yield* this.#replaceNewcomers();
    return this.#old.map(({ disk }) => disk).filter(({ core }) => core !== null);
  }

  resume(): void {
    for (const { instance } of this.stage.production.running) instance?.resume();
  }

  /**
   * Resumes all, and pauses one process at a random step of the recovery. Returns it, unless the recovery ends earlier.
   * The steps from the check of the new node's start on count only if `includesStart`.
   */
  *untilStep(includesStart = false): Work<SimProcess | undefined> {
    const { production, random } = this.stage;
    const needsClaim = this.claimStep !== undefined || random.below(2) === 0;
    let steps = this.claimStep ?? random.below(needsClaim ? 10 : 14 * production.running.length);
    const counts = (disk: Disk, input: LoopInput): boolean => {
      const { state } = production.running.find((process) => process.disk === disk)?.instance ?? {};
      if (state === undefined) return false;
      const { stage, id } = state.record;
      if (stage.kind === "settled" && stage.clusterId !== this.clusterId) return includesStart;
      const isFollower = stage.kind === "promised" && stage.founding.voters[0]?.id !== id;
      if ((disk.record?.claim ?? state.record.claim) !== undefined && !isFollower) return true;
      return (
        !needsClaim && state.recovery.outage !== null && (input.kind !== "backups" || input.input.kind !== "listed")
      );
    };
    this.resume();
    production.world.pausesBefore = (disk, input) => counts(disk, input) && steps-- === 0;
    yield* this.stage.until(() => steps < 0 || production.isServing, 60_000);
    production.world.pausesBefore = undefined;
    return production.running.find(({ instance }) => instance?.isPaused);
  }

  /** Resumes all. With a late newcomer, production has to serve without an operator. */
  *requireHealing(): Work<void> {
    const { stage } = this;
    this.resume();
    if (yield* stage.until(() => stage.production.isServing, 75_000)) return;
    yield* stage.until(() => stage.production.isServing || !this.hasLateNewcomer, healMsMax);
    if (!stage.production.isServing && this.hasLateNewcomer) this.failToServe();
  }

  /** Resumes all. Unless a cluster has a leader after a minute, an error has to say what is missing. */
  *requireLeaderOrError(): Work<void> {
    const { stage } = this;
    const { production, ledger, cores } = stage;
    this.resume();
    const isExplained = (): boolean => production.world.warnings.some((text) => text.includes("is held up: "));
    if (yield* stage.until(() => production.isServing || isExplained(), 120_000)) return;
    if (this.hasLateNewcomer && cores.leaders.length === 0)
      ledger.fail("the log is accurate", "no error names the missing condition");
  }

  failToServe(): void {
    const waits = this.stage.production.running.map(({ address, instance }) => `${address}: ${instance?.lastWait}`);
    this.stage.ledger.fail("serves in the end", waits.join(" | "));
  }

  #isInOldCluster({ record }: Disk): boolean {
    return record?.stage.kind === "settled" && record.stage.clusterId === this.clusterId;
  }

  #isNewVoter(disk: Disk): boolean {
    const { core } = disk;
    return this.#old.every((old) => old.disk !== disk) && core?.state.configuration.voters.includes(core.id) === true;
  }

  /** Mostly one, since more tend to keep the cluster running. At least one newcomer is late. */
  #drawPunctual(newcomers: readonly SimProcess[]): SimProcess[] {
    const { random } = this.stage;
    const others = [...newcomers];
    const length = Math.min(random.pick([1, 1, 1, 2, 3]), newcomers.length - 1);
    return Array.from({ length }).flatMap(() => others.splice(random.below(others.length), 1));
  }

  /** Empty instances replace the newcomers before those recover. Skipped if a newcomer's disk may count as a voter's. */
  *#replaceNewcomers(): Work<void> {
    const { stage } = this;
    const { production, random } = stage;
    const first = [...production.running];
    const voters = [...this.#old, ...first].flatMap(({ disk }) => disk.core?.lastConfiguration.voters ?? []);
    if (first.some(({ disk }) => disk.core !== null && voters.includes(disk.core.id))) return;
    if (!first.some(({ disk }) => this.#isInOldCluster(disk))) return;
    const second = production.start();
    this.resume();
    yield* stage.until(() => second.some(({ disk }) => this.#isInOldCluster(disk)), 20_000);
    yield* stage.pause(random.below(3_000));
    yield* stage.stop(production, { processes: first });
    for (const { instance } of second) instance?.pause();
  }

  *#stopOld(punctual: readonly SimProcess[], afterMs: number, ending: Ending | undefined): Work<void> {
    // A paused voter can keep them from becoming ready.
    yield* this.stage.until(() => punctual.every(({ instance }) => instance?.isReady), 30_000);
    yield* this.stage.pause(afterMs);
    yield* this.stage.stop(this.stage.production, { processes: this.#old, ...(ending && { ending }) });
  }

  *#pauseDuringJoin(process: SimProcess): Work<void> {
    const { stage } = this;
    const { disk } = process;
    const milestones = [
      () => process.instance !== null,
      () => this.#isInOldCluster(disk),
      () => disk.core !== null,
      () => (disk.core?.storedEnd.index ?? 0) > 0,
      () => disk.core?.lastConfiguration.voters.includes(disk.core.id) === true,
    ];
    yield* stage.until(stage.random.pick(milestones), Infinity);
    yield* stage.pause(stage.random.below(stage.random.pick([1, 1, 400, 1_500])));
    process.instance?.pause();
  }
}
