/**
 * @module
 * What an operator is told when a disk was set back to an earlier time, and when nothing but a refill helps any more.
 */

import type { Supervisor } from "../../actor/context.ts";
import { LostDataError } from "../../errors/balsa-error.ts";
import { isBeyondForgiving } from "../../raft/set-back/awaited.ts";
import type { RaftState } from "../../raft/state.ts";

export class InquiryNews {
  readonly #say: Supervisor["log"];
  #isTold = false;

  constructor(say: Supervisor["log"]) {
    this.#say = say;
  }

  /** Called once a turn. Throws a LostDataError when the cluster has to refill this node. */
  onTurn(core: RaftState): void {
    const { inquiry, currentTerm: term, log } = core;
    const found = inquiry?.setBack ?? null;
    if (found === null) {
      if (this.#isTold) this.#say("info", "every voter has answered: this node votes again", { term });
      this.#isTold = false;
      return;
    }
    const loss =
      inquiry?.isWrong === true
        ? `this data directory was set back to an earlier time, and its node went on alone: ${found.by} leads its cluster, ` +
          "which does not have what was written here since"
        : found.by === core.id
          ? `this data directory has lost what it once held: its log ends at entry ${log.lastIndex}`
          : `this data directory was set back to an earlier time: it ends at entry ${log.lastIndex} of term ${term}, and ` +
            `${found.by} knows that it held entry ${found.reach.index} of term ${found.reach.term}`;
    if (isBeyondForgiving(core)) throw new LostDataError(loss);
    // What follows on wrong entries is said at the next start.
    if (this.#isTold || inquiry?.isWrong === true) return;
    this.#isTold = true;
    this.#say("error", `${loss}. It neither votes nor acknowledges until every voter has answered`, { term });
  }
}
