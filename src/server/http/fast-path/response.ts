/**
 * @module
 * Serializes a response with the same headers, in the same order, as node:http.
 */

import { STATUS_CODES } from "node:http";
import type { Socket } from "node:net";
import { assert } from "../../../base/errors/assert.ts";
import type { HttpResponse } from "../exchange/message.ts";
import { httpDate } from "./date.ts";

/** Characters that a header value must not contain: line breaks and other non-text (RFC 9110, section 5.5). */
const forbidden = /[^\t -~\x80-\xff]/;

export class FastPathResponse implements HttpResponse {
  readonly socket: Socket;
  readonly #onSent: (isLast: boolean) => void;
  #head = "";
  #isLast = false;

  /** `onSent` receives whether the connection closes after this response. */
  constructor(socket: Socket, onSent: (isLast: boolean) => void) {
    this.socket = socket;
    this.#onSent = onSent;
  }

  writeProcessing(): void {
    this.socket.write("HTTP/1.1 102 Processing\r\n\r\n", "latin1");
  }

  writeHead(status: number, headers: readonly string[]): void {
    let head = `HTTP/1.1 ${status} ${STATUS_CODES[status] ?? "unknown"}\r\n`;
    for (let at = 0; at < headers.length; at += 2) {
      const name = headers[at] ?? "";
      const value = headers[at + 1] ?? "";
      assert(!forbidden.test(value), "a header value is text of one line");
      if (name === "Connection") this.#isLast = value === "close";
      head += `${name}: ${value}\r\n`;
    }
    head += `Date: ${httpDate()}\r\n`;
    this.#head = this.#isLast ? `${head}\r\n` : `${head}Connection: keep-alive\r\n\r\n`;
  }

  /** Writes headers and body together: each write costs a system call, and may wake the client. */
  end(body: string | Uint8Array = "", encoding: "latin1" | "utf8" = "utf8"): void {
    const { socket } = this;
    if (typeof body === "string") {
      socket.write(this.#head + body, body === "" ? "latin1" : encoding);
    } else {
      socket.cork();
      socket.write(this.#head, "latin1");
      socket.write(body);
      socket.uncork();
    }
    this.#onSent(this.#isLast);
  }
}
