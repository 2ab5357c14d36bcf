/**
 * @module
 * The origin server for the cache experiment. It counts requests and can hold back its responses.
 */

import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import type { Stage } from "../../stage/stage.ts";

export interface CachedOrigin {
  /** Ends in `/`. */
  readonly url: string;
  /** The number of requests, by path. */
  readonly requestCounts: ReadonlyMap<string, number>;
  /** Holds back all responses until `work` has resolved. */
  holdDuring<T>(work: Promise<T>): Promise<T>;
}

/** It stops with the stage. */
export async function startOrigin(stage: Stage, valueBytes: number): Promise<CachedOrigin> {
  const value = Buffer.alloc(valueBytes, "v");
  const requestCounts = new Map<string, number>();
  let held: Promise<unknown> = Promise.resolve();
  const server = createServer(({ url = "" }, response) => {
    requestCounts.set(url, (requestCounts.get(url) ?? 0) + 1);
    void Promise.allSettled([held]).then(() => response.end(value));
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  stage.defer(() => server.close().closeAllConnections());
  const holdDuring = <T>(work: Promise<T>): Promise<T> => {
    held = work;
    return work;
  };
  return { url: `http://127.0.0.1:${(server.address() as AddressInfo).port}/`, requestCounts, holdDuring };
}
