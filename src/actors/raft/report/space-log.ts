/**
 * @module
 * What an operator is told when the cluster begins or ceases to refuse new data: one line each, at the leader.
 */

import type { SpaceChanged } from "../../protocol/ingress-raft.ts";
import type { Supervisor } from "../../runtime/context.ts";

export class SpaceNews {
  readonly #say: Supervisor["log"];
  #isRefusing = false;

  constructor(say: Supervisor["log"]) {
    this.#say = say;
  }

  /** Called once a turn. */
  onSpace({ refusing, short }: SpaceChanged, leads: boolean): void {
    if (refusing === this.#isRefusing) return;
    this.#isRefusing = refusing;
    if (!leads) return;
    if (!refusing) return this.#say("info", "new data is taken again: the disks have room");
    const members = short.map(({ id }) => id).join(", ");
    const message =
      `new data is refused with 507, because disks are nearly full: ${members}. ` +
      "Free space there, or delete keys and compact";
    this.#say("warn", message, { members });
  }
}
