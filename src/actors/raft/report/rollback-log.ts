/**
 * @module
 * Logs a rollback of this node's data directory, and stops the node if it needs a resync or has diverged.
 */

import { DivergedError, LostDataError } from "../../../base/errors/balsa-error.ts";
import { isBeyondForgiving } from "../../../raft/rollback/awaited.ts";
import type { RaftState } from "../../../raft/state.ts";
import type { Supervisor } from "../../runtime/context.ts";

function divergence({ id }: RaftState, leaderId: string): string {
  return (
    `${id} has committed entries that its cluster, led by ${leaderId}, lacks: a node was started on an old copy of its data ` +
    "directory. This directory may hold the last copy of acknowledged writes, so it is kept, and the node does not start on it. " +
    "Save them with balsa snapshot save FILE --data DIR. Then move the directory away, and start the node with --join URL of a member"
  );
}

export class InquiryNews {
  readonly #say: Supervisor["log"];
  #isTold = false;

  constructor(say: Supervisor["log"]) {
    this.#say = say;
  }

  /**
   * Called once per step. Throws a LostDataError if this node must resync from its cluster, and a DivergedError if it
   * must not.
   */
  onTurn(core: RaftState): void {
    const { inquiry, currentTerm: term, log } = core;
    const leaderId = inquiry?.contradictedBy ?? null;
    if (leaderId !== null) throw new DivergedError(divergence(core, leaderId));
    const found = inquiry?.setBack ?? null;
    if (found === null) {
      if (this.#isTold) this.#say("info", "every voter has responded: this node votes again", { term });
      this.#isTold = false;
      return;
    }
    const loss =
      found.by === core.id
        ? `this data directory has lost what it once held: its log ends at entry ${log.lastIndex}`
        : `this data directory was rolled back to an earlier time: it ends at entry ${log.lastIndex} of term ${term}, and ` +
          `${found.by} knows that it held entry ${found.reach.index} of term ${found.reach.term}`;
    if (isBeyondForgiving(core)) throw new LostDataError(loss);
    if (this.#isTold) return;
    this.#isTold = true;
    this.#say("error", `${loss}. It neither votes nor acknowledges until every voter has responded`, { term });
  }
}
