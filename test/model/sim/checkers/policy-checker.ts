/**
 * @module
 * Checks each change that the leader of a managed cluster appends against the policy
 * (docs/architecture/members.md, "Managed clusters").
 */

import { clusterVersionOf } from "../../../../src/raft/members/configuration.ts";
import type { RaftState } from "../../../../src/raft/state.ts";
import type { ConfigurationStep, Policy } from "../../../../src/raft/types.ts";
import type { SimulatedProcess } from "../node/process.ts";
import { tickMs } from "../swarm.ts";
import type { World } from "../world.ts";

const votersMax = 5;
const standbyClusterVersion = 9;

export class PolicyChecker {
  readonly #world: World;
  readonly #policy: Policy;
  #lastIndexBefore = 0;
  #silentTicksBefore = new Map<string, number>();
  #reliableBefore: readonly string[] = [];

  constructor(world: World, policy: Policy) {
    this.#world = world;
    this.#policy = policy;
  }

  before({ raft: { core } }: SimulatedProcess): void {
    this.#lastIndexBefore = core?.log.lastIndex ?? 0;
    this.#silentTicksBefore = new Map(core?.progress.map(({ id, silentTicks }) => [id, silentTicks]));
    this.#reliableBefore = core === null ? [] : reliableMembers(core);
  }

  after({ id, raft: { core } }: SimulatedProcess): void {
    if (core === null || core.configuration.voters.length === 0) return;
    const { configuration, log } = core;
    const { expect, dropAfterMs } = configuration.policy ?? {};
    const isKept = expect === this.#policy.expect && dropAfterMs === this.#policy.dropAfterMs;
    this.#world.check(isKept, "The policy never changes", () => `${id} has ${JSON.stringify(configuration.policy)}`);
    this.#world.check(configuration.voters.length <= votersMax, "At most five vote", () => configuration.voters.join());
    const last = log.changes.at(-1);
    if (core.role !== "leader" || last?.term !== core.currentTerm || last.index <= this.#lastIndexBefore) return;
    for (const step of last.change.steps) this.#checkStep(core, step);
  }

  #checkStep(core: RaftState, { kind, nodeId }: ConfigurationStep): void {
    const { voters, members } = core.configuration;
    if (kind === "remove" && voters.includes(nodeId)) this.#checkDrop(core, nodeId);
    else if (kind === "remove") this.#checkLearnerDrop(core, nodeId);
    if (kind !== "addLearner" || members[nodeId] !== undefined) return;
    const holders = Object.keys(members).filter((id) => {
      return members[id]?.standing === "voter" && this.#silence(core, id).most < core.options.electionTimeoutTicks;
    });
    this.#world.check(
      holders.length < votersMax + this.#standbysMax(core),
      "A newcomer needs a free slot",
      () => `${nodeId} joins ${holders.join()}`,
    );
    if (holders.length >= votersMax) this.#world.coverage.sometimes("a standby was admitted");
  }

  #checkLearnerDrop(core: RaftState, nodeId: string): void {
    const { voters, learners, members } = core.configuration;
    const candidates = learners.filter((id) => members[id]?.standing === "voter");
    const isSurplus = voters.length === votersMax && candidates.length > this.#standbysMax(core);
    const isExpired = this.#silence(core, nodeId).most * tickMs >= this.#policy.dropAfterMs;
    this.#world.check(
      members[nodeId]?.standing === "leaving" || isSurplus || isExpired,
      "A learner is dropped for a reason",
      () => `${core.id} drops ${nodeId} from the learners ${learners.join()}`,
    );
  }

  #standbysMax({ configuration }: RaftState): number {
    return clusterVersionOf(configuration) < standbyClusterVersion ? 0 : (this.#world.swarm.standbysMax ?? 0);
  }

  #checkDrop(core: RaftState, nodeId: string): void {
    const { voters, learners, members } = core.configuration;
    const { electionTimeoutTicks } = core.options;
    const describe = (): string =>
      `${core.id} drops ${nodeId} from ${voters.join()}, with the learners [${learners.join()}]`;
    const mayBeLive = (id: string): boolean => this.#silence(core, id).least < electionTimeoutTicks;
    const hasNewcomer = learners.some((id) => members[id]?.standing === "voter" && mayBeLive(id));
    const others = voters.filter((id) => id !== nodeId);
    const votersMin = this.#policy.expect - (hasNewcomer ? 1 : 0);
    this.#world.check(others.length >= votersMin, "The voters do not shrink below expect", describe);
    this.#world.check(2 * others.filter(mayBeLive).length > others.length, "A drop leaves a live quorum", describe);
    const silentTicks = this.#silence(core, nodeId).most;
    const isLeaving = members[nodeId]?.standing === "leaving";
    const isSilent = silentTicks >= electionTimeoutTicks;
    const isExpired = silentTicks * tickMs >= this.#policy.dropAfterMs;
    const blocksLeaving = others.some((id) => members[id]?.standing === "leaving" && !this.#isSpare(core, id));
    const hasReason = isLeaving || (isSilent && (hasNewcomer || isExpired || blocksLeaving));
    this.#world.check(hasReason, "A voter is dropped for a reason", describe);
    if (isLeaving) this.#world.coverage.sometimes("a leaving voter was dropped");
    else if (hasNewcomer) this.#world.coverage.sometimes("a silent voter was replaced");
    else if (isExpired) this.#world.coverage.sometimes("a silent voter was dropped");
    else this.#world.coverage.sometimes("a silent voter was dropped for a leaving one");
  }

  /** Whether the other voters had a quorum that was live and caught up, both before this step and after it. */
  #isSpare(core: RaftState, nodeId: string): boolean {
    const others = core.configuration.voters.filter((id) => id !== nodeId);
    const reliable = reliableMembers(core).filter((id) => others.includes(id) && this.#reliableBefore.includes(id));
    return 2 * reliable.length > others.length;
  }

  /** The bounds of a member's silent ticks within this step. A response may have reset them, and a tick comes last. */
  #silence(core: RaftState, nodeId: string): { readonly least: number; readonly most: number } {
    const now = core.progress.find(({ id }) => id === nodeId)?.silentTicks ?? 0;
    const before = this.#silentTicksBefore.get(nodeId) ?? 0;
    return { least: Math.min(before, now), most: Math.max(before, now) };
  }
}

/** The members that are certainly live and caught up. The policy may count more. */
function reliableMembers({ id: leaderId, progress, log }: RaftState): string[] {
  return progress.flatMap(({ id, kind, recentActive, isDisconnected, silentTicks, matchIndex }) => {
    const isLive = recentActive && !isDisconnected && silentTicks <= 1;
    return id === leaderId || (isLive && kind === "replicate" && matchIndex >= log.commitIndex) ? [id] : [];
  });
}
