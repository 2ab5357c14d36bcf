/**
 * @module
 * Appends to the logs of runs. An event gets its position in the transaction that stores it, so a log never has a hole.
 * The calls that wait for one run share a transaction.
 */

import { LRUCache } from "lru-cache";
import { clockOf } from "../../client/internals.ts";
import { inlineBytesOf } from "../payloads.ts";
import type { Store } from "../store.ts";
import { Turns } from "../turns.ts";
import { Draft, emptyView, type View, viewIn, viewReads } from "./draft.ts";
import { type Append, type Appended, append } from "./rules.ts";

/** A transaction travels as JSON of at most 2 MiB. */
export const inlineBytesPerCommit: number = 768 * 1024;
/** An event takes up to seven of a transaction's 1024 operations. */
const eventsPerCommit = 128;

export class LogWriter {
  readonly #store: Store;
  /** By run. A view that is out of date costs a second attempt. */
  readonly #views = new LRUCache<string, View>({ max: 1_000 });
  readonly #turns = new Turns<Append, Appended>((runId, calls) => this.#commit(runId, firstThatFit(calls)));

  constructor(store: Store) {
    this.#store = store;
  }

  append(runId: string, call: Append): Promise<Appended> {
    return this.#turns.submit(runId, call);
  }

  /** Takes a view that a reader has seen, since an orchestrator writes after it has read. */
  remember(runId: string, view: View): void {
    if (view.counts.seq >= (this.#views.get(runId)?.counts.seq ?? 1)) this.#views.set(runId, view);
  }

  async #commit(runId: string, calls: readonly Append[]): Promise<PromiseSettledResult<Appended>[]> {
    const store = this.#store;
    const clock = clockOf(await store.connect());
    const load = async (keys: string[]) => viewIn(await store.read(viewReads(store.keys, runId, keys)), keys);
    const guess = this.#views.get(runId) ?? (calls[0]?.events[0]?.eventType === "run_created" ? emptyView : undefined);
    let view = guess ?? (await load([store.keys.run(runId)]));
    for (;;) {
      const draft = new Draft(store.keys, runId, view, clock.now());
      const outcomes = calls.map((call) => draft.attempt(() => append(draft, call)));
      if (draft.hasWrites) {
        const { succeeded, revision, results } = await store.txn(draft.transaction());
        if (succeeded) {
          this.#views.set(runId, draft.viewAt(revision));
          return outcomes;
        }
        view = results === null ? await load(draft.readKeys) : viewIn(results, draft.readKeys);
      }
      // Without a commit, nothing has checked what a rejection rests on.
      else if (view === guess || draft.hasGuessed) view = await load(draft.readKeys);
      else return outcomes;
    }
  }
}

/** At least one. */
function firstThatFit(calls: readonly Append[]): readonly Append[] {
  let [events, bytes] = [0, 0];
  const end = calls.findIndex((call, at) => {
    events += call.events.length;
    for (const { payload } of call.events) bytes += inlineBytesOf(payload);
    return at > 0 && (events > eventsPerCommit || bytes > inlineBytesPerCommit);
  });
  return end === -1 ? calls : calls.slice(0, end);
}
