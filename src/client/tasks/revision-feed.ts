/**
 * @module
 * Reads a watch of several targets as whole revisions, from any node. Unlike a `ChangeFeed`, it has no buffer: after a
 * broken connection it resumes behind the last whole revision.
 */

import { sleep } from "../../base/async/timer.ts";
import { BalsaError } from "../../base/errors/balsa-error.ts";
import { type Change, changeOf } from "../api/change.ts";
import { positionOf } from "../api/watch-position.ts";
import { isTransient } from "../call/call.ts";
import { type ClusterLink, expectStatus, jsonBody } from "../call/cluster-link.ts";
import type { KnownCluster } from "../call/known-cluster.ts";
import { queryOf } from "../call/range.ts";
import { queryPair } from "../support/bytes.ts";
import { EventStreamReader, linesOf } from "../support/event-stream.ts";
import type { StreamingResponse } from "../transport/exchange.ts";

export type Target = { readonly prefix: string } | { readonly key: string };

export interface FeedListener {
  /** `changes` is empty for mere progress. */
  onRevision(revision: number, changes: readonly Change[]): void;
  onConnection(isOpen: boolean): void;
}

/** A node that is cut off from its cluster, or is silent for this long, counts as disconnected. */
const maxAgeMs = 5_000;
const pauseMsMin = 50;
const pauseMsMax = 1_000;

/** Does not keep the process alive. */
export class RevisionFeed {
  readonly #link: ClusterLink;
  readonly #cluster: KnownCluster;
  readonly #targets: readonly Target[];
  readonly #listener: FeedListener;
  #revision: number;
  #failures = 0;

  constructor(link: ClusterLink, targets: readonly Target[], since: number, listener: FeedListener) {
    this.#link = link;
    this.#cluster = link.cluster;
    this.#targets = targets;
    this.#revision = since;
    this.#listener = listener;
  }

  /** Resolves when `signal` fires. Rejects with an error that no retry can cure, such as `COMPACTED`. */
  async run(signal: AbortSignal): Promise<void> {
    const { clock } = this.#link;
    while (!signal.aborted) {
      try {
        await this.#read(await this.#open(signal), signal);
      } catch (cause) {
        if (signal.aborted) return;
        if (this.#link.closed || (cause instanceof BalsaError && !isTransient(cause))) throw cause;
      }
      const pauseMs = Math.min(pauseMsMin * 2 ** this.#failures, pauseMsMax) * (1 - Math.random() / 2);
      this.#failures += 1;
      await sleep(pauseMs, signal, { clock, background: true });
    }
  }

  async #open(signal: AbortSignal): Promise<StreamingResponse> {
    const ranges = this.#targets;
    const pairs = [`since=${this.#revision}`, `max-age=${maxAgeMs}ms`];
    // Every release serves the GET of a single target.
    const request =
      ranges.length === 1
        ? ({ method: "GET", path: queryOf("/watch", [...ranges.map(pairOf), ...pairs]) } as const)
        : ({ method: "POST", path: queryOf("/watch", pairs), body: jsonBody({ ranges }) } as const);
    const headers = { accept: "text/event-stream" };
    const cluster = this.#cluster;
    const response = await this.#link.openRead({ ...request, headers, signal, cluster, background: true });
    if ("chunks" in response) return response;
    expectStatus(response, 200);
    throw new BalsaError("INTERNAL", "the node's response to a watch has no stream");
  }

  async #read(stream: StreamingResponse, signal: AbortSignal): Promise<void> {
    const reader = new EventStreamReader();
    let changes: Change[] = [];
    try {
      this.#listener.onConnection(true);
      for await (const line of linesOf(this.#chunksOf(stream))) {
        if (signal.aborted) return;
        const event = reader.readLine(line);
        const position = event === undefined ? undefined : positionOf(event.id);
        if (event === undefined || position === undefined) continue;
        this.#failures = 0;
        if (position.revision <= this.#revision) continue;
        const isChange = event.data !== undefined && event.event !== "progress" && event.event !== "lagged";
        if (isChange) changes.push(changeOf(event, event.data));
        // Only the last event of a revision has an id without an ordinal.
        if (Number.isFinite(position.ordinal)) continue;
        const whole = changes;
        changes = [];
        this.#revision = position.revision;
        this.#listener.onRevision(position.revision, whole);
      }
    } finally {
      stream.close();
      this.#listener.onConnection(false);
    }
  }

  async *#chunksOf(stream: StreamingResponse): AsyncGenerator<Uint8Array, void, void> {
    const { clock } = this.#link;
    // A manual clock skips idle time, and with it the node's keep-alives.
    if (clock.isManual === true) return yield* stream.chunks;
    const startTimer = () => clock.setTimer(maxAgeMs, () => stream.close()).unref();
    let silence = startTimer();
    try {
      for await (const chunk of stream.chunks) {
        silence.cancel();
        yield chunk;
        silence = startTimer();
      }
    } finally {
      silence.cancel();
    }
  }
}

function pairOf(target: Target): string {
  return "key" in target ? queryPair("key", target.key) : queryPair("prefix", target.prefix);
}
