/**
 * @module
 * Overwrites large values while a cluster's nodes run different releases, which may each store them in their own way.
 */

import type { StagedNode } from "../../stage/stage.ts";
import { type Check, noneOf, same } from "../experiment.ts";

/** Below and above the size of the redo file. */
const sizes = [4_096, 20_000, 70_000, 1_000_000] as const;
const keyCount = 3;

interface Version {
  readonly key: string;
  readonly value: Buffer;
  readonly revision: number;
}

export class LargeOverwrites {
  readonly #nodes: readonly StagedNode[];
  readonly #versions: Version[] = [];

  constructor(nodes: readonly StagedNode[]) {
    this.#nodes = nodes;
  }

  /** Writes each key once, through one node after the other. Successive values of a key differ in size. */
  async write(): Promise<void> {
    for (let at = 0; at < keyCount; at++) {
      const number = this.#versions.length;
      const key = `large/${at}`;
      const value = Buffer.alloc(sizes[number % sizes.length] ?? 0, `${number} `);
      const url = this.#nodes[number % this.#nodes.length]?.url;
      const response = await fetch(`${url}/key/${key}`, { method: "PUT", body: value });
      if (response.status !== 204) throw new Error(`a put of ${key} gets ${response.status}: ${await response.text()}`);
      this.#versions.push({ key, value, revision: Number(response.headers.get("balsa-revision")) });
    }
  }

  /** All writes to the cluster must have ended, and every node must have applied them. */
  async checks(): Promise<readonly Check[]> {
    const wrong: string[] = [];
    const hashes = new Set<unknown>();
    for (const { id, url } of this.#nodes) {
      for (const { key, value, revision } of this.#versions) {
        const response = await fetch(`${url}/key/${key}?revision=${revision}`);
        if (!value.equals(Buffer.from(await response.arrayBuffer()))) wrong.push(`${key} at ${revision} on ${id}`);
      }
      const status = (await (await fetch(`${url}/status`)).json()) as {
        readonly storage: { readonly stateHash: number };
      };
      hashes.add(status.storage.stateHash);
    }
    const reads = this.#versions.length * this.#nodes.length;
    return [
      noneOf("wrong versions of large values", wrong.length, reads, wrong[0] ?? null),
      same("different state hashes", "1", String(hashes.size)),
    ];
  }
}
