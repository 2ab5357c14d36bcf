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
  "a leader stepped down for want of a quorum",
  "a pre-vote was refused",
  "a conflicting tail was replaced",
  "a snapshot was taken",
  "a snapshot was installed",
  "a snapshot was installed over a divergent log",
  "a snapshot was installed at the start",
  "a snapshot transfer was given up",
  "a log was compacted",
  "a state lagged behind its log",
  "entries were read back from disk",
  "entries gathered for a spare",
  "a round for reads left out a spare",
  "a learner was promoted",
  "a member was removed",
  "a leader was removed",
  "a replaced node spoke under its id",
  "a joint configuration was entered",
  "a joint configuration was left",
  "the cluster's level was raised",
  "a node went back to an older release",
  "leadership was transferred",
  "a proposal was handed on",
  "a proposal that was handed on was sent twice",
  "a proposal was refused",
  "a write was applied",
  "a write ended unknown",
  "a write was settled by a snapshot",
  "a write was refused for certain",
  "a condition failed",
  "a transaction succeeded",
  "a transaction took its other branch",
  "a write was sent again and not executed again",
  "an idempotency key was another request's",
  "a write of a session was sent again",
  "a write came too late for its session",
  "a setting was changed",
  "a write was applied with a token",
  "a write came too late for its token",
  "a write was beyond its token's rights",
  "a lease held keys beyond a token's rights",
  "a write was sent again after its token was revoked",
  "a lease was kept alive",
  "a lease expired",
  "leases ended together",
  "a command took several turns",
  "a put came too late for its lease",
  "several keys were read as of one revision",
  "a watch was given a change",
  "a watch went on",
  "a watch went on in the middle of a command",
  "a watch was compacted",
  "a linearizable read was answered",
  "a linearizable read on a follower",
  "a stale read was answered",
  "a lease answered a read",
  "a read was given up",
  "a node was restarted",
  "a state was rebuilt",
  "a write was torn",
  "a write under way was lost",
  "a disk failed a node",
  "a full disk failed a node",
  "a damaged log was refused",
  "a disk was set back",
  "a disk that was set back was forgiven",
  "an input came from before a restart",
  "history was trimmed",
  "a pending batch was read",
  "a pending batch was redone",
  "all nodes were down",
  "a voter was lost for good",
] as const;

export type Sometimes = (typeof sometimes)[number];

export class Coverage {
  readonly counts: Map<string, number> = new Map<string, number>(sometimes.map((name) => [name, 0]));
  readonly faults: Map<FaultClass, number> = new Map();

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
