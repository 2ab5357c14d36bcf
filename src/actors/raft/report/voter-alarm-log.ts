/**
 * @module
 * Logs one line when a voter's alarm is raised, and one when it is cleared.
 */

import type { MemberHealth } from "../../protocol/ingress-raft.ts";
import { voterAlarms } from "../../protocol/voter-alarm.ts";
import type { Supervisor } from "../../runtime/context.ts";

export class VoterAlarmLog {
  readonly #log: Supervisor["log"];
  #members: readonly MemberHealth[] = [];

  constructor(log: Supervisor["log"]) {
    this.#log = log;
  }

  /** Called once a turn, with the same array while nothing has changed. It is empty unless this node is the leader. */
  onHealth(members: readonly MemberHealth[]): void {
    if (members === this.#members) return;
    const [before, after] = [voterAlarms(this.#members), voterAlarms(members)];
    this.#members = members;
    for (const { kind, nodes, detail } of after) {
      const [member] = nodes;
      const isNew = !before.some((alarm) => alarm.kind === kind && alarm.nodes[0] === member);
      if (isNew) this.#log("warn", detail, { alarm: kind, member });
    }
    // A former leader does not know whether the fault has ended.
    if (members.length === 0) return;
    for (const { kind, nodes } of before) {
      const [member] = nodes;
      const isCleared = !after.some((alarm) => alarm.nodes[0] === member);
      if (isCleared) this.#log("info", `the alarm ${kind} of ${member} is cleared`, { alarm: kind, member });
    }
  }
}
