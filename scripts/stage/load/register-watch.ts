/**
 * @module
 * Writes one key repeatedly and reads it on every node, to detect stale linearizable reads.
 */

import { sleep } from "../../../src/base/async/timer.ts";
import { tryFetch } from "../http-call.ts";
import type { StagedNode } from "../stage.ts";

export interface RegisterReport {
  readonly written: number;
  readonly reads: number;
  /** Reads that returned no value, which is correct for a partitioned node. */
  readonly rejected: number;
  readonly stale: number;
  readonly example: string | null;
}

const key = "register";
const requestTimeoutMs = 1_500;
const betweenReadsMs = 20;
const betweenWritesMs = 10;

export class RegisterWatch {
  readonly #nodes: readonly StagedNode[];
  readonly #done: Promise<unknown>;
  #stopping = false;
  /** The revision of the latest acknowledged write. */
  #acknowledgedRevision = 0;
  #valueAt = new Map<number, string>();
  readonly #counts = { written: 0, reads: 0, rejected: 0, stale: 0 };
  #example: string | null = null;

  constructor(nodes: readonly StagedNode[]) {
    this.#nodes = nodes;
    this.#done = Promise.all([this.#write(), ...nodes.map((node) => this.#read(node))]);
  }

  async stop(): Promise<RegisterReport> {
    this.#stopping = true;
    await this.#done;
    return { ...this.#counts, example: this.#example };
  }

  async #write(): Promise<void> {
    for (let attempt = 0, at = 0; !this.#stopping; attempt++) {
      const value = `value ${attempt}`;
      const node = this.#nodes[at % this.#nodes.length];
      const reply = node === undefined ? null : await send(node, "PUT", value);
      if (reply?.status !== 204) at += 1;
      else {
        this.#valueAt.set(reply.modRevision, value);
        this.#acknowledgedRevision = Math.max(this.#acknowledgedRevision, reply.modRevision);
        this.#counts.written += 1;
      }
      await sleep(betweenWritesMs);
    }
  }

  /** A read that starts after a write was acknowledged must return that write or a later one. */
  async #read(node: StagedNode): Promise<void> {
    while (!this.#stopping) {
      const revisionMin = this.#acknowledgedRevision;
      const reply = await send(node, "GET");
      if (reply?.status !== 200) this.#counts.rejected += revisionMin === 0 ? 0 : 1;
      else {
        this.#counts.reads += 1;
        const expected = this.#valueAt.get(reply.modRevision);
        const isOld = reply.modRevision < revisionMin;
        if (isOld || (expected !== undefined && expected !== reply.body)) {
          this.#counts.stale += 1;
          this.#example ??= `${node.id} returned ${reply.body} of ${reply.modRevision} after ${revisionMin} was acknowledged`;
        }
      }
      await sleep(betweenReadsMs);
    }
  }
}

async function send(node: StagedNode, method: "GET" | "PUT", body: string | null = null) {
  const response = await tryFetch(`${node.url}/key/${key}`, { method, body }, requestTimeoutMs);
  return response && { ...response, modRevision: Number((response.headers.etag ?? "").replaceAll('"', "")) };
}
