/**
 * @module
 * A strict item-by-item reader for the positional lists that encode commands.
 */

import { CborReader, majorTypes, simpleValues } from "../../base/cbor/cbor-reader.ts";
import type { CborWriter } from "../../base/cbor/cbor-writer.ts";
import { expiresAtMax } from "../../kv/limits.ts";
import { type LeaseId, leaseIdFromWire, leaseIdToWire } from "../../kv/rows/lease-id.ts";
import { clusterVersionMax } from "./cluster-version.ts";

/** Thrown for bytes that are not a command of a version that this node knows. The log must never contain one. */
export class CommandFormatError extends Error {
  constructor(what: string) {
    super(`not a command that this version understands: ${what}`);
    this.name = "CommandFormatError";
  }
}

/** Thrown for a well-formed command that exceeds a limit of `src/kv/limits.ts`. The message names the limit. */
export class CommandLimitError extends Error {
  constructor(limit: string) {
    super(limit);
    this.name = "CommandLimitError";
  }
}

/**
 * Reads a command's items in order. Each method throws `CommandFormatError` for an item of the wrong type, naming its
 * position in the current list, and `CodecError` if there is no item.
 */
export class CommandReader extends CborReader {
  #at = 0;
  /** The first limit that the command exceeds. It is reported only after the whole command has proved well-formed. */
  exceededLimit: string | null = null;

  /** The cluster version whose limits apply. */
  clusterVersion: number = clusterVersionMax;

  /** Records `what` as exceeded if `count` is above `max`. */
  checkLimit(what: string, count: number, max: number): void {
    if (count > max) this.exceededLimit ??= `${what}: ${count}, and the limit is ${max}`;
  }

  /** Skips one item with everything nested in it, without recursion. */
  skipItem(): void {
    for (let remaining = 1; remaining > 0; remaining -= 1) {
      const start = this.offset;
      this.readHead();
      if (this.major === majorTypes.array) remaining += this.argument;
      else if (this.major === majorTypes.bytes) this.skipString(start);
      else if (this.major !== majorTypes.unsigned && this.major !== majorTypes.simple)
        throw this.#typeError("of a known type");
    }
  }

  /** Starts a list and returns its length. `errorMessage` is used if the item is not a list. */
  list(errorMessage: string): number {
    const length = this.tryArrayLength();
    if (length < 0) throw new CommandFormatError(errorMessage);
    this.#at = 0;
    return length;
  }

  uint(): number {
    const value = this.tryUint();
    if (value < 0) throw this.#typeError("a whole number");
    this.#at += 1;
    return value;
  }

  content(): Uint8Array {
    const content = this.tryBytes();
    if (content === null) throw this.#typeError("bytes");
    this.#at += 1;
    return content;
  }

  contentOrNull(): Uint8Array | null {
    const start = this.offset;
    this.readHead();
    if (this.isSimple(simpleValues.null)) {
      this.#at += 1;
      return null;
    }
    this.offset = start;
    return this.content();
  }

  key(): Uint8Array {
    const key = this.content();
    if (key.length === 0) throw new CommandFormatError("its key is empty");
    return key;
  }

  leaseId(): LeaseId {
    const isWide = (this.bytes[this.offset] ?? 0) >> 5 === majorTypes.bytes;
    if (!isWide) return this.uint();
    const leaseId = leaseIdFromWire(this.tryBytes());
    if (leaseId === undefined) throw this.#typeError("a whole number");
    this.#at += 1;
    return leaseId;
  }

  expiresAt(): number {
    const expiresAt = this.uint();
    this.checkLimit("the time of an expiry in ms", expiresAt, expiresAtMax);
    return expiresAt;
  }

  boolean(): boolean {
    this.readHead();
    const value = this.isSimple(simpleValues.true);
    if (!value && !this.isSimple(simpleValues.false)) throw this.#typeError("true or false");
    this.#at += 1;
    return value;
  }

  #typeError(expected: string): CommandFormatError {
    return new CommandFormatError(`item ${this.#at} is not ${expected}`);
  }
}

/** The inverse of `CommandReader.leaseId`. */
export function writeLeaseId(writer: CborWriter, leaseId: LeaseId): void {
  const wire = leaseIdToWire(leaseId);
  if (typeof wire === "number") writer.writeUint(wire);
  else writer.writeBytes(wire);
}

/** Checks the list's length against the length that its first items imply. */
export function expectLength(length: number, expected: number): void {
  if (length !== expected) throw new CommandFormatError(`it has ${length} items instead of ${expected}`);
}
