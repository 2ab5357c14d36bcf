/**
 * @module
 * Reads a response stream as lines of text, and lines as server-sent events (HTML standard).
 */

import { concatBytes } from "../../base/bytes.ts";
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
  readonly #lines = new LineSplitter();
  #id = "";
  #event = "";
  #data: string[] = [];

  /** Returns the blocks that the chunk completes. Throws like `LineSplitter`. */
  read(chunk: Uint8Array): readonly StreamEvent[] {
    const events: StreamEvent[] = [];
    for (const line of this.#lines.split(chunk)) {
      if (line === "") events.push(this.#end());
      else this.#readField(line);
    }
    return events;
  }

  #readField(line: string): void {
    const colon = line.indexOf(":");
    const name = colon < 0 ? line : line.slice(0, colon);
    const value = colon < 0 ? "" : line.slice(colon + (line[colon + 1] === " " ? 2 : 1));
    if (name === "id" && !value.includes("\0")) this.#id = value;
    else if (name === "event") this.#event = value;
    else if (name === "data") this.#data.push(value);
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
const lineFeed = 0x0a;

/** Splits a stream into lines. An unterminated last line is never returned. */
export class LineSplitter {
  readonly #decoder = new TextDecoder("utf-8", { ignoreBOM: true });
  /** The start of the next line. Only whole lines are decoded, since a streaming decoder is several times slower. */
  #pieces: Uint8Array[] = [];
  #length = 0;

  /**
   * Returns the lines that the chunk completes, including empty ones, without their terminators. Throws a BalsaError
   * `INTERNAL` if a line is longer than any that a node sends.
   */
  split(chunk: Uint8Array): readonly string[] {
    const end = chunk.lastIndexOf(lineFeed);
    const lines = end < 0 ? [] : this.#decoder.decode(this.#complete(chunk.subarray(0, end))).split("\n");
    if (end + 1 < chunk.length) this.#pieces.push(chunk.subarray(end + 1));
    this.#length += chunk.length - end - 1;
    if (this.#length > lineLengthMax) throw new BalsaError("INTERNAL", "the node sends a line that is too long");
    return lines.map((line) => (line.endsWith("\r") ? line.slice(0, -1) : line));
  }

  #complete(last: Uint8Array): Uint8Array {
    if (this.#length === 0) return last;
    const bytes = concatBytes([...this.#pieces, last]);
    this.#pieces = [];
    this.#length = 0;
    return bytes;
  }
}
