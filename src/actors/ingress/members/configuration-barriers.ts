/**
 * @module
 * Waits until the configuration that ingress knows shows every change that was answered before.
 *
 * A read barrier is not enough. It is reached when the store has applied the change, but the configuration comes from raft,
 * which hears of that later, and over another edge. So after the barrier, raft is asked to say when it has come as far.
 */

import type { LogIndex } from "../../../raft/types.ts";
import type { ConfigurationShown } from "../../protocol/ingress-raft.ts";
import type { Parts } from "../parts.ts";
import type { Barrier, ConfirmedReads } from "../read-index.ts";

/** A request that changes nothing waits no longer than this. Then it is answered by what this node knows. */
export const catchUpMsMax = 1_000;

interface AwaitedConfiguration {
  readonly appliedIndex: LogIndex;
  readonly onReached: () => void;
}

export class ConfigurationBarriers {
  readonly #parts: Parts;
  readonly #reads: ConfirmedReads;
  readonly #awaited = new Set<AwaitedConfiguration>();

  constructor(parts: Parts, reads: ConfirmedReads) {
    this.#parts = parts;
    this.#reads = reads;
  }

  /** Calls back, unless it is cancelled, once `node.leadership` has every change that was answered anywhere before now. */
  barrier(onReached: () => void): Barrier {
    let awaited: AwaitedConfiguration | null = null;
    const read = this.#reads.barrier(() => {
      const { appliedIndex } = this.#parts.node;
      awaited = { appliedIndex, onReached };
      this.#awaited.add(awaited);
      this.#parts.out.toRaft.push({ kind: "showConfiguration", appliedIndex });
    });
    return {
      cancel: () => {
        read.cancel();
        if (awaited !== null) this.#awaited.delete(awaited);
      },
    };
  }

  onShown({ appliedIndex }: ConfigurationShown): void {
    for (const awaited of this.#awaited) {
      if (awaited.appliedIndex > appliedIndex) continue;
      this.#awaited.delete(awaited);
      awaited.onReached();
    }
  }
}
