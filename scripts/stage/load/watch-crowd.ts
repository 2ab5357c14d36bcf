/**
 * @module
 * Many watches in a child process, so that killing it ends them all at once.
 */

import { type ChildProcess, fork } from "node:child_process";
import { once } from "node:events";
import { request as startRequest } from "node:http";
import { fileURLToPath } from "node:url";
import { now } from "./load-protocol.ts";

/** The arguments of the child process. */
export interface CrowdOptions {
  readonly url: string;
  readonly watches: number;
}

const program = fileURLToPath(new URL("./watch-crowd-process.js", import.meta.url));
const probeForMs = 3_000;
const responseMsMax = 60_000;

export class WatchCrowd {
  readonly #process: ChildProcess;

  private constructor(child: ChildProcess) {
    this.#process = child;
  }

  /** Resolves when all watches have started. */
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

/** Requests `path` repeatedly on new connections, and returns the longest time until a 200 response. */
export async function longestWaitFor(url: string, path: string): Promise<number> {
  const beganAt = now();
  let longestMs = 0;
  while (now() - beganAt < probeForMs) {
    const sentAt = now();
    while ((await statusOf(url + path)) !== 200) {
      if (now() - sentAt > responseMsMax) return Number.POSITIVE_INFINITY;
    }
    longestMs = Math.max(longestMs, now() - sentAt);
  }
  return longestMs;
}

/** Resolves with the response status and closes the connection; 0 without a response. */
function statusOf(url: string): Promise<number> {
  return new Promise((resolve) => {
    const request = startRequest(url, { agent: false, timeout: responseMsMax }, ({ statusCode = 0 }) => {
      resolve(statusCode);
      request.destroy();
    });
    request.on("timeout", () => request.destroy());
    request.on("error", () => resolve(0));
    request.end();
  });
}
