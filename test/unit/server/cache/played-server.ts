/**
 * @module
 * A mock HTTP server: the origin of a group, or another member of the cluster.
 */

import { once } from "node:events";
import { createServer, type IncomingMessage, type Server, type ServerResponse } from "node:http";
import type { AddressInfo } from "node:net";

export type Answer = (request: IncomingMessage, response: ServerResponse) => void;

export class PlayedServer {
  /** The paths of all requests, in order. */
  readonly asked: string[] = [];
  /** A test may change it at any time. */
  answer: Answer;
  /** Address and port, once it listens. */
  host = "";
  readonly #server: Server;

  constructor(answer: Answer) {
    this.answer = answer;
    this.#server = createServer((request, response) => {
      this.asked.push(request.url ?? "");
      this.answer(request, response);
    });
  }

  get url(): string {
    return `http://${this.host}/`;
  }

  async listen(): Promise<void> {
    this.#server.listen(0, "127.0.0.1");
    await once(this.#server, "listening");
    this.host = `127.0.0.1:${(this.#server.address() as AddressInfo).port}`;
  }

  /** Holds all later requests. Returns a list that collects their responses. */
  hold(): readonly ServerResponse[] {
    const held: ServerResponse[] = [];
    this.answer = (_, response) => void held.push(response);
    return held;
  }

  /** Stops listening and destroys open connections. */
  end(): void {
    this.#server.close();
    this.#server.closeAllConnections();
  }
}
