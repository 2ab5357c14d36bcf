/**
 * @module
 * Waits until ingress's copy of the configuration includes every change that was acknowledged before.
 *
 * A read barrier is not enough. It is reached when the store has applied the change, but the configuration comes from
 * raft, which learns of that later, and uses another channel. So after the barrier, ingress asks raft to report when it
 * has reached the same index.
 */

import type { LogIndex } from "../../../raft/types.ts";
import type { ConfigurationPublished } from "../../protocol/ingress-raft.ts";
import type { IngressContext } from "../context.ts";
import type { Barrier, ConfirmedReads } from "../read-index.ts";

/** The longest that a read-only request waits. Then it is served from this node's current configuration. */
export const catchUpMsMax = 1_000;

interface AwaitedConfiguration {
  readonly appliedIndex: LogIndex;
  readonly onReached: () => void;
}

export class ConfigurationBarriers {
  readonly #context: IngressContext;
  readonly #reads: ConfirmedReads;
  readonly #awaited = new Set<AwaitedConfiguration>();

  constructor(context: IngressContext, reads: ConfirmedReads) {
    this.#context = context;
    this.#reads = reads;
  }

  /**
   * Calls back, unless cancelled, once `node.leadership` includes every change that any node acknowledged before now.
   */
  barrier(onReached: () => void): Barrier {
    let awaited: AwaitedConfiguration | null = null;
    const read = this.#reads.barrier(() => {
      const { appliedIndex } = this.#context.node;
      awaited = { appliedIndex, onReached };
      this.#awaited.add(awaited);
      this.#context.out.toRaft.push({ kind: "publishConfiguration", appliedIndex });
    });
    return {
      cancel: () => {
        read.cancel();
        if (awaited !== null) this.#awaited.delete(awaited);
      },
    };
  }

  onPublished({ appliedIndex }: ConfigurationPublished): void {
    for (const awaited of this.#awaited) {
      if (awaited.appliedIndex > appliedIndex) continue;
      this.#awaited.delete(awaited);
      awaited.onReached();
    }
  }
}
