/**
 * @module
 * Coverage points that must be hit at least once. A simulation that never reaches the rare cases proves nothing about
 * them.
 */

import type { FaultClass } from "./swarm.ts";

const sometimes = [
  "a leader was elected",
  "a second leader was elected",
  "an election in a joint configuration",
  "an election during a transfer",
  "a leader stepped down without a quorum",
  "a partial frame counted as contact",
  "a pre-vote was denied",
  "a conflicting tail was replaced",
  "a snapshot was taken",
  "a snapshot was taken of a state that had shrunk",
  "a snapshot before the log was removed",
  "a snapshot was installed",
  "a snapshot was installed over a divergent log",
  "a snapshot was installed at the start",
  "a snapshot transfer was aborted",
  "a member waited for a new snapshot",
  "a snapshot was chosen over the log",
  "a log was compacted",
  "a state lagged behind its log",
  "entries were read back from disk",
  "entries were batched for a spare",
  "a read round skipped a spare",
  "a learner was promoted",
  "a member was removed",
  "a leader was removed",
  "a replaced node sent a message",
  "a joint configuration was entered",
  "a joint configuration was left",
  "the cluster version was raised",
  "a node was downgraded",
  "leadership was transferred",
  "a proposal was forwarded",
  "a forwarded proposal was sent twice",
  "a proposal was rejected",
  "a write was applied",
  "a write had an unknown outcome",
  "a write was settled by a snapshot",
  "a write was rejected as not applied",
  "a condition failed",
  "a transaction succeeded",
  "a transaction took its other branch",
  "a write was sent again and not executed again",
  "an idempotency key was reused for another request",
  "a write of a session was sent again",
  "a write came too late for its session",
  "a metadata item was changed",
  "a write was applied with a token",
  "a write came too late for its token",
  "a write exceeded its token's permissions",
  "a lease held keys outside a token's permissions",
  "a write was sent again after its token was revoked",
  "a lease was kept alive",
  "an overdue key was deleted for a call",
  "a leader declined to delete a key",
  "a lease expired",
  "leases expired together",
  "a key's ttl counted on under a new leader",
  "a lease of a mixed cluster expired under a leader after the raise",
  "a command took several steps",
  "a put came too late for its lease",
  "several keys were read as of one revision",
  "a read met a known run of deleted keys",
  "a command scanned known keys",
  "a watch received a change",
  "a watch resumed",
  "a watch resumed in the middle of a command",
  "a watch was compacted",
  "a linearizable read was served",
  "a linearizable read on a follower",
  "a stale read was served",
  "a lease read was served",
  "a read was rejected",
  "a node was restarted",
  "a state was rebuilt",
  "a write was torn",
  "an in-flight write was lost",
  "a disk failed a node",
  "a full disk failed a node",
  "a damaged log was rejected",
  "a disk was rolled back",
  "a rollback was resolved",
  "an input came from before a restart",
  "history was trimmed",
  "history was written ahead",
  "a start found history that was written ahead",
  "a pending batch was read",
  "a pending batch was redone",
  "all nodes were down",
  "a voter was lost permanently",
] as const;

/** The points that seeds of managed clusters must hit. */
const sometimesManaged = [
  "a newcomer found no free slot",
  "a leaving voter was dropped",
  "a silent voter was dropped",
  "a silent voter was replaced",
  "a silent voter was dropped for a leaving one",
  "a standby was admitted",
  "an instance learned that it was dropped",
] as const;

export type Sometimes = (typeof sometimes | typeof sometimesManaged)[number];

export class Coverage {
  readonly counts: Map<string, number>;
  readonly faults: Map<FaultClass, number> = new Map();

  constructor(isManaged = false) {
    this.counts = new Map((isManaged ? sometimesManaged : sometimes).map((name) => [name, 0]));
  }

  sometimes(name: Sometimes): void {
    this.counts.set(name, (this.counts.get(name) ?? 0) + 1);
  }

  fault(name: FaultClass): void {
    this.faults.set(name, (this.faults.get(name) ?? 0) + 1);
  }

  /** The coverage points that were never hit. */
  missing(): string[] {
    return [...this.counts].filter(([, count]) => count === 0).map(([name]) => name);
  }
}
