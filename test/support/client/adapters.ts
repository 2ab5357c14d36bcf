/**
 * @module
 * What the tests of the adapters share: awkward keys, counted requests, and Express apps on free ports.
 */

import { once } from "node:events";
import type { Server } from "node:http";
import type { AddressInfo } from "node:net";
import type { Express } from "express";
import { textOf } from "../../../src/base/bytes.ts";
import { internalsOf } from "../../../src/client/internals.ts";
import type { StoreClient } from "../../../src/client/store-client.ts";

/** Texts that a careless encoding rejects, or confuses with each other. */
export const awkwardKeys: readonly string[] = [
  ...["", ".", "..", "%2E", "a/b", "a%2Fb", "../a", "a?b#c", "\0", "ü😀", "\ud800", "\ud801", "\ufffd", "__proto__"],
  ...["a", "b"].map((last) => "x".repeat(10_000) + last),
  "/".repeat(1_000),
];

export async function keysOf(client: StoreClient, prefix = ""): Promise<string[]> {
  const keys: string[] = [];
  for await (const { key } of client.keys({ prefix })) keys.push(textOf(key));
  return keys;
}

/** Counts the client's reads of keys and its writes from now on. */
export function countRequests(client: StoreClient): { reads: number; writes: number } {
  const link = internalsOf(client).link;
  const [read, write] = [link.read.bind(link), link.write.bind(link)];
  const counts = { reads: 0, writes: 0 };
  link.read = (...args) => {
    counts.reads += 1;
    return read(...args);
  };
  link.write = (...args) => {
    counts.writes += 1;
    return write(...args);
  };
  return counts;
}

export class Apps {
  readonly #servers: Server[] = [];

  /** Resolves with the app's URL. */
  async serve(app: Express): Promise<string> {
    const server = app.listen(0, "127.0.0.1");
    this.#servers.push(server);
    await once(server, "listening");
    return `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  }

  close(): void {
    for (const server of this.#servers.splice(0)) server.close().closeAllConnections();
  }
}
