/**
 * @module
 * The encoding of commands: a positional CBOR list, `[version, origin, sequence, …operation]`.
 *
 * A command with a token continues after `sequence` with an opcode, the token's name and its log index. One with an
 * idempotency key has an opcode, the key and the request hash before the operation. A session write has a different
 * opcode there, and adds its number and the lowest awaited number after the hash. Operations are in `operation.ts`. A
 * node rejects an unknown version.
 */

import { CborWriter } from "../../base/cbor/cbor-writer.ts";
import { asPlain } from "../../base/cbor/codec.ts";
import { CodecError } from "../../base/cbor/codec-error.ts";
import {
  type Command,
  deletesRange,
  type Idempotency,
  type Operation,
  type Principal,
  type SessionPosition,
} from "../../kv/command.ts";
import { idempotencyKeyBytesMax, requestHashBytes, sessionNumberMax, sessionNumbersMax } from "../../kv/limits.ts";
import type { LeaseId } from "../../kv/rows/lease-id.ts";
import { clusterVersionMax } from "./cluster-version.ts";
import { CommandFormatError, CommandLimitError, CommandReader, expectLength } from "./command-reader.ts";
import { readMetadataName } from "./metadata.ts";
import { formatOf, formatOfOpcode, readSessionId } from "./operation.ts";

export { dueKeysMax } from "../../kv/limits.ts";

export { CommandFormatError, CommandLimitError } from "./command-reader.ts";

export const commandVersion = 2;

/** The opcodes of the prefixes that may precede the operation. */
const opcodes = {
  /** Followed by the idempotency key and the request hash, then the operation. */
  keyed: 32,
  /** For a session write: session id, hash, write number and lowest awaited number. Since cluster version 3. */
  numbered: 33,
  /** Followed by the token's name and log index, then any of the above. Since cluster version 4. */
  authenticated: 34,
} as const;
/** Item counts: version, origin, sequence; opcode, name, index; opcode, key, hash; opcode, id, hash, two numbers. */
const headItems = 3;
const authenticatedItems = 3;
const keyedItems = 3;
const numberedItems = 5;
const originEnd = 2 ** 48;

/** Reused for all commands. It grows to the longest one so far, which the request body limit bounds. */
const writer = new CborWriter(new Uint8Array(4096));

/** Encodes into a pooled buffer, which must never be transferred. */
export function encodeCommand({ origin, sequence, principal, idempotency, operation }: Command): Uint8Array {
  const format = formatOf(operation);
  writer.rewind();
  const itemsBefore = headItems + (principal === undefined ? 0 : authenticatedItems) + itemsOf(idempotency);
  writer.writeArrayLength(itemsBefore + format.length);
  writer.writeUint(commandVersion);
  writer.writeUint(origin);
  writer.writeUint(sequence);
  if (principal !== undefined) writePrincipal(principal);
  if (idempotency !== undefined) writeIdempotency(idempotency);
  writer.writeUint(format.opcode);
  format.write(writer, operation);
  return writer.copyPooled();
}

function itemsOf(idempotency: Idempotency | undefined): number {
  if (idempotency === undefined) return 0;
  return idempotency.position === undefined ? keyedItems : numberedItems;
}

function writePrincipal({ token, index }: Principal): void {
  writer.writeUint(opcodes.authenticated);
  writer.writeBytes(token);
  writer.writeUint(index);
}

function writeIdempotency({ key, requestHash, position }: Idempotency): void {
  writer.writeUint(position === undefined ? opcodes.keyed : opcodes.numbered);
  writer.writeBytes(key);
  writer.writeBytes(requestHash);
  if (position === undefined) return;
  writer.writeUint(position.number);
  writer.writeUint(position.awaited);
}

/**
 * The inverse of `encodeCommand`. Keys and values are views of `bytes`, and plain `Uint8Array`s even if `bytes` is a
 * `Buffer`. Throws `CommandLimitError` for a well-formed command beyond a limit, and `CommandFormatError` for anything
 * else. The only deviation from `encodeCommand` that it accepts is a longer CBOR head.
 *
 * The limits are those of `clusterVersion`, and are checked only here: ingress decodes each command before it proposes it.
 */
export function decodeCommand(bytes: Uint8Array, clusterVersion: number = clusterVersionMax): Command {
  const items = new CommandReader(asPlain(bytes));
  items.clusterVersion = clusterVersion;
  try {
    const command = readCommand(items);
    items.readEnd();
    if (items.exceededLimit !== null) throw new CommandLimitError(items.exceededLimit);
    return command;
  } catch (error) {
    throw error instanceof CodecError ? new CommandFormatError(error.message) : error;
  }
}

/** Whether applying the command may take far more disk space than its size. True if it cannot be decoded. */
export function mayDeleteMuch(bytes: Uint8Array, largeLeases: readonly string[]): boolean {
  try {
    const { operation } = decodeCommand(bytes);
    const isLarge = ({ leaseId }: { readonly leaseId: LeaseId }): boolean => largeLeases.includes(String(leaseId));
    if (operation.kind === "leaseRevoke" || operation.kind === "leaseExpire") return isLarge(operation);
    return operation.kind === "leasesExpire" ? operation.leases.some(isLarge) : deletesRange(operation);
  } catch (error) {
    if (error instanceof CommandFormatError || error instanceof CommandLimitError) return true;
    throw error;
  }
}

function readCommand(items: CommandReader): Command {
  const length = items.list("it is not an array");
  const version = items.uint();
  if (version !== commandVersion)
    throw new CommandFormatError(`its version is ${version}, this node knows ${commandVersion}`);
  const origin = items.uint();
  if (origin >= originEnd) throw new CommandFormatError("its origin is out of range");
  const sequence = items.uint();
  if (sequence === 0) throw new CommandFormatError("its sequence is 0");
  const opcode = items.uint();
  if (opcode !== opcodes.authenticated) {
    const { idempotency, operation } = readIdempotentOperation(items, opcode, length, headItems);
    return idempotency === undefined ? { origin, sequence, operation } : { origin, sequence, idempotency, operation };
  }
  const principal = { token: readMetadataName(items), index: items.uint() };
  return {
    origin,
    sequence,
    principal,
    ...readIdempotentOperation(items, items.uint(), length, headItems + authenticatedItems),
  };
}

/**
 * Reads the operation and its idempotency prefix, if any. `opcode` is item `itemsBefore` of the command's `length`
 * items.
 */
function readIdempotentOperation(
  items: CommandReader,
  opcode: number,
  length: number,
  itemsBefore: number,
): Pick<Command, "idempotency" | "operation"> {
  if (opcode !== opcodes.keyed && opcode !== opcodes.numbered) {
    return { operation: readOperation(items, opcode, length, itemsBefore) };
  }
  const idempotency = readIdempotency(items, opcode === opcodes.numbered);
  const operation = readOperation(items, items.uint(), length, itemsBefore + itemsOf(idempotency));
  if (operation.kind === "rangeTxn") throw new CommandFormatError("it is a range transaction with a request id");
  return { idempotency, operation };
}

function readIdempotency(items: CommandReader, isNumbered: boolean): Idempotency {
  const key = isNumbered ? readSessionId(items) : items.key();
  const requestHash = items.content();
  if (requestHash.length !== requestHashBytes)
    throw new CommandFormatError(`its request hash has ${requestHash.length} bytes`);
  items.checkLimit("bytes in the idempotency key", key.length, idempotencyKeyBytesMax);
  return isNumbered ? { key, requestHash, position: readSessionPosition(items) } : { key, requestHash };
}

function readSessionPosition(items: CommandReader): SessionPosition {
  const number = items.uint();
  const awaited = items.uint();
  if (awaited === 0 || awaited > number)
    throw new CommandFormatError(`it is write ${number} of a session that awaits ${awaited}`);
  items.checkLimit("the number of a write in its session", number, sessionNumberMax);
  items.checkLimit("awaited writes of the session", number - awaited + 1, sessionNumbersMax);
  return { number, awaited };
}

/** Reads what follows the opcode. The command's length must be `itemsBefore` plus the operation's length. */
function readOperation(items: CommandReader, opcode: number, length: number, itemsBefore: number): Operation {
  const format = formatOfOpcode(opcode);
  expectLength(length, itemsBefore + format.length);
  return format.read(items);
}
