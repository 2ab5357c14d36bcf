/**
 * @module
 * The queues that one command changes. A batch's last step may go to another queue than the command's own.
 */

import type { Execution } from "../machine/execution.ts";
import type { DraftedChange, DraftedState } from "../machine/transaction-run.ts";
import { type NamedKey, QueueKeys } from "./keys.ts";
import { WaitingKeys } from "./waiting.ts";

export interface QueueDraft {
  readonly keys: QueueKeys;
  readonly waiting: WaitingKeys;
  /** As in `QueueDrafts`. */
  readonly now: number;
}

export class QueueDrafts {
  /** The time of the take's worker, or of the node that proposed the transaction, in milliseconds since 1970. */
  readonly now: number;
  readonly #execution: Execution;
  readonly #state: Pick<DraftedState, "present">;
  readonly #queues = new Map<string, QueueDraft>();

  /** `state` includes the changes that the command has drafted elsewhere. */
  constructor(execution: Execution, now: number, state: Pick<DraftedState, "present"> = execution.batch) {
    this.now = now;
    this.#execution = execution;
    this.#state = state;
  }

  /** `prefix` is a `keyName`. */
  of(prefix: string): QueueDraft {
    let queue = this.#queues.get(prefix);
    if (queue === undefined) {
      const keys = new QueueKeys(this.#execution, prefix, this.#state);
      queue = { keys, waiting: new WaitingKeys(keys, this.now), now: this.now };
      this.#queues.set(prefix, queue);
    }
    return queue;
  }

  changedKeys(): NamedKey[] {
    return [...this.#queues.values()].flatMap(({ keys }) => keys.changedKeys());
  }

  changes(): DraftedChange[] {
    const changes: DraftedChange[] = [];
    for (const { keys } of this.#queues.values()) keys.addChangesTo(changes);
    return changes;
  }
}
