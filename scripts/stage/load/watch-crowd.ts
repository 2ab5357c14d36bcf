/**
 * @module
 * Many watches in a process of their own, which end at one moment when it is killed.
 */

import { type ChildProcess, fork } from "node:child_process";
import { once } from "node:events";
import { request as startRequest } from "node:http";
import { fileURLToPath } from "node:url";
import { now } from "./load-protocol.ts";

/** What the process is told. */
export interface CrowdOptions {
  readonly url: string;
  readonly watches: number;
}

const program = fileURLToPath(new URL("./watch-crowd-process.js", import.meta.url));
const askedForMs = 3_000;
const answeredMsMax = 60_000;

export class WatchCrowd {
  readonly #process: ChildProcess;

  private constructor(child: ChildProcess) {
    this.#process = child;
  }

  /** Resolves when each watch has begun. */
  static async open(options: CrowdOptions): Promise<WatchCrowd> {
    const child = fork(program, [JSON.stringify(options)]);
    const ended = once(child, "exit").then(() => Promise.reject(new Error("the process with the watches has ended")));
    await Promise.race([once(child, "message"), ended]);
    ended.catch(() => undefined);
    return new WatchCrowd(child);
  }

  /** `kill -9`; resolves when the process is gone, and with it all of its connections. */
  async kill(): Promise<void> {
    const ended = once(this.#process, "exit");
    this.#process.kill("SIGKILL");
    await ended;
  }
}

/** The longest wait of clients that ask for `path` one after the other, each over a new connection and until it is answered 200. */
export async function longestWaitFor(url: string, path: string): Promise<number> {
  const beganAt = now();
  let longestMs = 0;
  while (now() - beganAt < askedForMs) {
    const askedAt = now();
    while ((await statusOf(url + path)) !== 200) {
      if (now() - askedAt > answeredMsMax) return Number.POSITIVE_INFINITY;
    }
    longestMs = Math.max(longestMs, now() - askedAt);
  }
  return longestMs;
}

/** Resolves with the head of the answer, and closes the connection; 0 without one. */
function statusOf(url: string): Promise<number> {
  return new Promise((resolve) => {
    const request = startRequest(url, { agent: false, timeout: answeredMsMax }, ({ statusCode = 0 }) => {
      resolve(statusCode);
      request.destroy();
    });
    request.on("timeout", () => request.destroy());
    request.on("error", () => resolve(0));
    request.end();
  });
}
