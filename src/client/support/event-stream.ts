/**
 * @module
 * Reads a response stream as lines of text, and lines as server-sent events (HTML standard).
 */

import { BalsaError } from "../../base/errors/balsa-error.ts";

/** A block of the stream, ended by an empty line. */
export interface StreamEvent {
  /** The last id in the stream, from this block or an earlier one; "" before the first. */
  readonly id: string;
  /** The event type; "" if the block has none. */
  readonly event: string;
  /** Undefined if the block has no data. It is then not an event, but its id still applies. */
  readonly data: string | undefined;
}

export class EventStreamReader {
  #id = "";
  #event = "";
  #data: string[] = [];

  /** Consumes a line, and returns the block that it completes, if any. */
  readLine(line: string): StreamEvent | undefined {
    if (line === "") return this.#end();
    const colon = line.indexOf(":");
    const name = colon < 0 ? line : line.slice(0, colon);
    const value = colon < 0 ? "" : line.slice(colon + 1).replace(/^ /, "");
    if (name === "id" && !value.includes("\0")) this.#id = value;
    else if (name === "event") this.#event = value;
    else if (name === "data") this.#data.push(value);
    return undefined;
  }

  #end(): StreamEvent {
    const data = this.#data.length === 0 ? undefined : this.#data.join("\n");
    const event = { id: this.#id, event: this.#event, data };
    this.#event = "";
    this.#data = [];
    return event;
  }
}

/** Twice the largest value as base64 in JSON (a change may include the previous value), plus a margin. */
const lineLengthMax = 32 * 1024 * 1024;

/**
 * Yields the lines, including empty ones, without their terminators. Drops an unterminated last line.
 *
 * Throws a BalsaError `INTERNAL` if a line is longer than any that a node sends, and passes on errors of `chunks`.
 */
export async function* linesOf(chunks: AsyncIterable<Uint8Array>): AsyncGenerator<string, void, void> {
  const decoder = new TextDecoder("utf-8", { ignoreBOM: true });
  let pieces: string[] = [];
  let length = 0;
  for await (const chunk of chunks) {
    let text = decoder.decode(chunk, { stream: true });
    for (let end = text.indexOf("\n"); end >= 0; end = text.indexOf("\n")) {
      const line = pieces.length === 0 ? text.slice(0, end) : pieces.join("") + text.slice(0, end);
      text = text.slice(end + 1);
      pieces = [];
      length = 0;
      yield line.endsWith("\r") ? line.slice(0, -1) : line;
    }
    length += text.length;
    if (length > lineLengthMax) throw new BalsaError("INTERNAL", "the node sends a line that is too long");
    if (text !== "") pieces.push(text);
  }
}
