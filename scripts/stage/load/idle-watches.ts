/**
 * @module
 * Many watches from one process. Each is a connection that only counts its events.
 */

import { connect, type Socket } from "node:net";
import { inLanes } from "../concurrency.ts";

const openingAtOnce = 200;
const openedMsMax = 30_000;

export class IdleWatches {
  /** Events received by all watches together. */
  events = 0;
  readonly #host: string;
  readonly #port: number;
  readonly #sockets: Socket[] = [];

  constructor(url: string) {
    const { hostname, port } = new URL(url);
    this.#host = hostname;
    this.#port = Number(port);
  }

  /** Resolves when all watches have started. */
  async open(queries: readonly string[]): Promise<void> {
    await inLanes(openingAtOnce, queries.length, (at) => this.#watch(queries[at] ?? ""));
  }

  /** Resets the connections. The node would notice a half-close only on its next write. */
  close(): void {
    for (const socket of this.#sockets.splice(0)) socket.resetAndDestroy();
  }

  #watch(query: string): Promise<void> {
    const socket = connect({ host: this.#host, port: this.#port });
    this.#sockets.push(socket);
    socket.write(`GET /watch?${query} HTTP/1.1\r\nHost: localhost\r\n\r\n`);
    return new Promise((resolve, reject) => {
      let started = false;
      let rest = "";
      let first = "nothing";
      const late = setTimeout(() => reject(new Error(`the watch ${query} has not begun: ${first}`)), openedMsMax);
      socket.on("error", reject).on("close", () => reject(new Error(`the watch ${query} has ended`)));
      socket.setEncoding("latin1").on("data", (text: string) => {
        const lines = (rest + text).split("\n");
        rest = lines.pop() ?? "";
        if (first === "nothing") [first = ""] = lines;
        for (const line of lines) {
          if (line.startsWith("event: ") && line !== "event: progress") this.events++;
          if (started || !line.startsWith("id: ")) continue;
          started = true;
          clearTimeout(late);
          resolve();
        }
      });
    });
  }
}
