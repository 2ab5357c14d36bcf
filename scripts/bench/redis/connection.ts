/**
 * @module
 * A minimal HTTP/1.1 client. That of `node:http` would take a large share of the CPU time from the app it measures.
 */

import { once } from "node:events";
import { connect, type Socket } from "node:net";

/** One request at a time. Responses need a `Content-Length`. */
export class Connection {
  readonly #socket: Socket;
  #received = "";
  #waiting: { resolve(response: string): void; reject(cause: Error): void } | undefined;
  #failure: Error | undefined;

  static async open(port: number): Promise<Connection> {
    const socket = connect({ port, host: "127.0.0.1", noDelay: true });
    await once(socket, "connect");
    return new Connection(socket);
  }

  private constructor(socket: Socket) {
    this.#socket = socket;
    socket.setEncoding("latin1").on("data", (text: string) => this.#receive(text));
    socket.on("error", (cause) => this.#fail(cause));
    socket.on("close", () => this.#fail(new Error("the app closed the connection")));
  }

  /** `header` is one line without its end. Resolves with the head and body of a 200, and rejects any other response. */
  get(path: string, header = "Accept: */*"): Promise<string> {
    return new Promise((resolve, reject) => {
      if (this.#failure !== undefined) return reject(this.#failure);
      this.#waiting = { resolve, reject };
      this.#socket.write(`GET ${path} HTTP/1.1\r\nHost: localhost\r\n${header}\r\n\r\n`, "latin1");
    });
  }

  close(): void {
    this.#socket.destroy();
  }

  #receive(text: string): void {
    this.#received += text;
    const response = this.#received;
    const headEnd = response.indexOf("\r\n\r\n");
    if (headEnd < 0) return;
    const length = /^content-length: (\d+)/im.exec(response)?.[1];
    if (length === undefined) return this.#fail(new Error(`a response has no Content-Length: ${response}`));
    if (response.length < headEnd + 4 + Number(length)) return;
    this.#received = "";
    if (response.startsWith("HTTP/1.1 200 ")) this.#waiting?.resolve(response);
    else this.#fail(new Error(`the app responded ${response.slice(0, 1_000)}`));
  }

  #fail(cause: Error): void {
    this.#failure ??= cause;
    this.#waiting?.reject(this.#failure);
  }
}
