/**
 * @module
 * Logs one line when an alarm is raised, and one when it is cleared.
 */

import { seeSymptom } from "../../../base/errors/symptoms.ts";
import type { ClockAlarm, MemberHealth, SpaceChanged, StateMismatch } from "../../protocol/ingress-raft.ts";
import { voterAlarms } from "../../protocol/status.ts";
import type { Supervisor } from "../../runtime/context.ts";

/**
 * Each method is called once per step. An alarm, or a list of them, is the same object while nothing has changed. The
 * lists are empty unless this node is the leader.
 */
export class AlarmLog {
  readonly #log: Supervisor["log"];
  #mismatches: readonly StateMismatch[] = [];
  #members: readonly MemberHealth[] = [];
  #isRejecting = false;
  #clockAlarm: ClockAlarm | null = null;

  constructor(log: Supervisor["log"]) {
    this.#log = log;
  }

  onMismatches(alarms: readonly StateMismatch[], isLeader: boolean): void {
    const before = this.#mismatches;
    if (alarms === before) return;
    this.#mismatches = alarms;
    for (const { nodes, index } of alarms.filter((alarm) => !before.includes(alarm))) {
      const [leader, member] = nodes;
      const message =
        `state hash mismatch at index ${index}: leader ${leader}, follower ${member}. One of them is wrong. ` +
        `Nothing is stopped. ${seeSymptom.alarm}`;
      this.#log("error", message, { leader, member, index });
    }
    if (!isLeader) return;
    for (const { nodes } of before.filter((alarm) => !alarms.includes(alarm))) {
      const [leader, member] = nodes;
      this.#log("info", `state hash mismatch cleared: ${member} matches leader ${leader} again, or has left`, {
        leader,
        member,
      });
    }
  }

  onHealth(members: readonly MemberHealth[], isManaged: boolean): void {
    if (members === this.#members) return;
    const before = voterAlarms(this.#members, isManaged);
    const after = voterAlarms(members, isManaged);
    this.#members = members;
    for (const { kind, nodes, detail } of after) {
      const [member] = nodes;
      const isNew = !before.some((alarm) => alarm.kind === kind && alarm.nodes[0] === member);
      if (isNew) this.#log("warn", `${detail}. ${seeSymptom.alarm}`, { alarm: kind, member });
    }
    // A former leader does not know whether the fault has ended.
    if (members.length === 0) return;
    for (const { kind, nodes } of before) {
      const [member] = nodes;
      const isCleared = !after.some((alarm) => alarm.nodes[0] === member);
      if (isCleared) this.#log("info", `the alarm ${kind} of ${member} is cleared`, { alarm: kind, member });
    }
  }

  /** The cluster starts or stops rejecting new data. */
  onSpace({ refusing, short }: SpaceChanged, isLeader: boolean): void {
    if (refusing === this.#isRejecting) return;
    this.#isRejecting = refusing;
    if (!isLeader) return;
    if (!refusing) return this.#log("info", "new data is accepted again: the disks have free space");
    const members = short.map(({ id }) => id).join(", ");
    const message =
      `new data is rejected with 507, because disks are nearly full: ${members}. ` +
      `Free space there, or delete keys and compact. ${seeSymptom.storageFull}`;
    this.#log("warn", message, { members });
  }

  /** The leader stops expiring keys because of its clock, or resumes. */
  onClock(alarm: ClockAlarm | null, isLeader: boolean): void {
    if (alarm === this.#clockAlarm) return;
    this.#clockAlarm = alarm;
    if (alarm !== null) this.#log("warn", `${alarm.detail}. ${seeSymptom.alarm}`, { alarm: alarm.kind });
    else if (isLeader) this.#log("info", "the alarm clock-skew is cleared", { alarm: "clock-skew" });
  }
}
