/**
 * @module
 * A mock HTTP server: the origin of a group, or another member of the cluster.
 */

import { once } from "node:events";
import { createServer, type IncomingMessage, type Server, type ServerResponse } from "node:http";
import type { AddressInfo } from "node:net";

export type RequestHandler = (request: IncomingMessage, response: ServerResponse) => void;

export class MockServer {
  /** The paths of all requests, in order. */
  readonly requestedPaths: string[] = [];
  /** A test may change it at any time. */
  handler: RequestHandler;
  /** Address and port, once it listens. */
  host = "";
  readonly #server: Server;

  constructor(handler: RequestHandler) {
    this.handler = handler;
    this.#server = createServer((request, response) => {
      this.requestedPaths.push(request.url ?? "");
      this.handler(request, response);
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
    this.handler = (_, response) => void held.push(response);
    return held;
  }

  /** Stops listening and destroys open connections. */
  end(): void {
    this.#server.close();
    this.#server.closeAllConnections();
  }
}
