/**
 * @module
 * Checks the `matchIndex` that leaders hold for their members.
 */

import type { Progress } from "../../../../src/raft/replication/progress.ts";
import type { RaftState } from "../../../../src/raft/state.ts";
import type { Machine, SimulatedProcess } from "../node/process.ts";
import type { World } from "../world.ts";

/** One member's match. `start` is the member's start number when the leader last reset its progress. */
interface Match {
  readonly matchIndex: number;
  readonly start: number;
}

export class MatchChecker {
  readonly #world: World;
  readonly #machines: ReadonlyMap<string, Machine>;
  /** The matches of one term, by leader. */
  readonly #matchesByLeader = new Map<
    SimulatedProcess,
    { readonly term: number; readonly known: Map<string, Match> }
  >();

  constructor(world: World, machines: ReadonlyMap<string, Machine>) {
    this.#world = world;
    this.#machines = machines;
  }

  /**
   * `matchIndex` never decreases within a term (Figure 2). The leader resets it once per restart of the member, and may
   * receive the member's new position in the same step.
   */
  check(process: SimulatedProcess, core: RaftState): void {
    const { id } = process;
    const remembered = this.#matchesByLeader.get(process);
    const isSameTerm = remembered?.term === core.currentTerm;
    const known = isSameTerm ? remembered.known : new Map<string, Match>();
    if (!isSameTerm) this.#matchesByLeader.set(process, { term: core.currentTerm, known });
    const nameOf = ({ id: member, incarnation }: Progress): string => `${member} ${incarnation}`;
    for (const progress of core.progress) {
      const { matchIndex } = progress;
      const member = nameOf(progress);
      const before = known.get(member) ?? { matchIndex: 0, start: 0 };
      const isLess = matchIndex < before.matchIndex;
      const machines = this.#machinesOf(progress);
      const start = isLess ? this.#startBehindReset(core, progress) : before.start;
      const hasRestarted = start > before.start;
      this.#world.check(
        !isLess || hasRestarted || machines.some((one) => one.wasRolledBack),
        "matchIndex never goes back",
        () => {
          const entries = `${before.matchIndex} entries of ${member}`;
          return `${id} knows ${entries} in term ${core.currentTerm}, then ${matchIndex}`;
        },
      );
      known.set(member, { matchIndex, start });
    }
    if (known.size === core.progress.length) return;
    for (const member of known.keys()) if (!core.progress.some((one) => nameOf(one) === member)) known.delete(member);
  }

  /** The member's latest start, unless the leader has only got to an earlier one, as after a stall. */
  #startBehindReset(core: RaftState, progress: Progress): number {
    const numbers = this.#machinesOf(progress).map(({ peerRecords }) => peerRecords.record?.start.number ?? 0);
    return Math.min(Math.max(...numbers), core.rollback.peerRecords.get(progress.id)?.start?.number ?? Infinity);
  }

  /** Excludes machines that the member has replaced under the same id, because each counts its own starts. */
  #machinesOf({ id, incarnation }: Progress): Machine[] {
    return [...this.#machines.values()].filter(
      ({ identity }) => identity.nodeId === id && (incarnation === "" || identity.incarnation === incarnation),
    );
  }
}
