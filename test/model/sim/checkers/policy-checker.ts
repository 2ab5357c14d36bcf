/**
 * @module
 * Checks each change that the leader of a managed cluster appends against the policy
 * (docs/architecture/members.md, "Managed clusters").
 */

import type { RaftState } from "../../../../src/raft/state.ts";
import type { ConfigurationStep, Policy } from "../../../../src/raft/types.ts";
import type { SimulatedProcess } from "../node/process.ts";
import { tickMs } from "../swarm.ts";
import type { World } from "../world.ts";

const votersMax = 5;

export class PolicyChecker {
  readonly #world: World;
  readonly #policy: Policy;
  #lastIndexBefore = 0;
  #silentTicksBefore = new Map<string, number>();

  constructor(world: World, policy: Policy) {
    this.#world = world;
    this.#policy = policy;
  }

  before({ raft: { core } }: SimulatedProcess): void {
    this.#lastIndexBefore = core?.log.lastIndex ?? 0;
    this.#silentTicksBefore = new Map(core?.progress.map(({ id, silentTicks }) => [id, silentTicks]));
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
    if (kind !== "addLearner" || members[nodeId] !== undefined) return;
    const holders = Object.keys(members).filter((id) => {
      return members[id]?.standing === "voter" && this.#silence(core, id).most < core.options.electionTimeoutTicks;
    });
    this.#world.check(
      holders.length < votersMax,
      "A newcomer needs a free slot",
      () => `${nodeId} joins ${holders.join()}`,
    );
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
    const hasReason = isLeaving || (isSilent && (hasNewcomer || silentTicks * tickMs >= this.#policy.dropAfterMs));
    this.#world.check(hasReason, "A voter is dropped for a reason", describe);
    if (isLeaving) this.#world.coverage.sometimes("a leaving voter was dropped");
    else this.#world.coverage.sometimes(hasNewcomer ? "a silent voter was replaced" : "a silent voter was dropped");
  }

  /** The bounds of a member's silent ticks within this step. A response may have reset them, and a tick comes last. */
  #silence(core: RaftState, nodeId: string): { readonly least: number; readonly most: number } {
    const now = core.progress.find(({ id }) => id === nodeId)?.silentTicks ?? 0;
    const before = this.#silentTicksBefore.get(nodeId) ?? 0;
    return { least: Math.min(before, now), most: Math.max(before, now) };
  }
}
