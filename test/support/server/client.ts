/**
 * @module
 * Test clients: one for HTTP, and one that sends raw bytes.
 */

import type { IncomingHttpHeaders } from "node:http";
import type { Socket } from "node:net";
import { connect, startRequest } from "./connection-modes.ts";

export interface Reply {
  readonly status: number;
  readonly headers: IncomingHttpHeaders;
  readonly body: Buffer;
}

export interface SendOptions {
  readonly headers?: Record<string, string | string[]>;
  readonly body?: string | Uint8Array;
  readonly signal?: AbortSignal;
}

/** One request on a connection of its own. */
export function sendRequest(
  port: number,
  method: string,
  path: string,
  { headers, body, signal }: SendOptions = {},
): Promise<Reply> {
  return new Promise((resolve, reject) => {
    const options = { host: "127.0.0.1", port, method, path, agent: false, headers: headers ?? {} };
    const sent = startRequest(signal === undefined ? options : { ...options, signal }, (response) => {
      const chunks: Buffer[] = [];
      response.on("data", (chunk: Buffer) => chunks.push(chunk));
      response.on("end", () => {
        resolve({ status: response.statusCode ?? 0, headers: response.headers, body: Buffer.concat(chunks) });
      });
      response.on("error", reject);
    });
    sent.on("error", reject);
    sent.end(body);
  });
}

/** The status of a POST whose response may be an endless stream. */
export function statusOfStream(port: number, path: string, { headers = {}, body }: SendOptions): Promise<number> {
  return new Promise((resolve, reject) => {
    const sent = startRequest({ host: "127.0.0.1", port, method: "POST", path, agent: false, headers }, (response) => {
      resolve(response.statusCode ?? 0);
      response.destroy();
    });
    sent.on("error", reject);
    sent.end(body);
  });
}

/** The problem that a reply carries; throws when it carries none. */
export function problemOf(reply: Reply): { code: string; outcome: string; status: number; detail: string } {
  if (reply.headers["content-type"] !== "application/problem+json") {
    throw new Error(`not a problem: ${reply.status} ${reply.headers["content-type"]} ${reply.body.toString()}`);
  }
  return JSON.parse(reply.body.toString());
}

/** Sends bytes, and returns everything received until the peer closes. */
export function exchangeRaw(port: number, bytes: string | Uint8Array): Promise<string> {
  return new Promise((resolve, reject) => {
    const received: Buffer[] = [];
    const { socket } = connect(port);
    socket.write(bytes);
    socket.on("data", (chunk: Buffer) => received.push(chunk));
    socket.on("error", (error: NodeJS.ErrnoException) => {
      if (error.code !== "ECONNRESET" && error.code !== "EPIPE") reject(error);
    });
    socket.on("close", () => resolve(Buffer.concat(received).toString("latin1")));
  });
}

/**
 * A connection that stays open. `until` resolves with everything received once that contains `text` the given number of
 * times.
 */
export class RawConnection {
  readonly socket: Socket;
  readonly #carrier: Socket;
  received = "";

  constructor(port: number) {
    const { socket, carrier } = connect(port);
    this.socket = socket;
    this.#carrier = carrier;
    this.socket.on("data", (chunk: Buffer) => {
      this.received += chunk.toString("latin1");
    });
    this.socket.on("error", () => undefined);
  }

  /** Resets the connection, like a killed client. */
  reset(): void {
    this.#carrier.resetAndDestroy();
  }

  until(text: string, times = 1): Promise<string> {
    return new Promise((resolve, reject) => {
      const look = (): void => {
        if (this.received.split(text).length - 1 < times) return;
        this.socket.off("data", look);
        resolve(this.received);
      };
      this.socket.on("data", look);
      this.socket.once("close", () => reject(new Error(`closed after ${this.received}`)));
      look();
    });
  }

  closed(): Promise<string> {
    return new Promise((resolve) => {
      if (this.socket.destroyed) resolve(this.received);
      else this.socket.once("close", () => resolve(this.received));
    });
  }
}
