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
import type { Command, Idempotency, Operation, Principal, SessionPlace } from "../../kv/command.ts";
import { idempotencyKeyBytesMax, requestHashBytes, sessionNumberMax, sessionNumbersMax } from "../../kv/limits.ts";
import { CommandFormatError, CommandLimitError, CommandReader, expectLength } from "./command-reader.ts";
import { formOf, formOfOpcode, readSessionId } from "./operation.ts";
import { readSettingName } from "./setting.ts";

export { CommandFormatError, CommandLimitError } from "./command-reader.ts";

export const commandVersion = 2;

/** The opcodes of the prefixes that may precede the operation. */
const opcodes = {
  /** Followed by the idempotency key and the request hash, then the operation. */
  keyed: 32,
  /** For a session write: session id, hash, write number and lowest awaited number. Since cluster version 3. */
  numbered: 33,
  /** Followed by the token's name and log index, then any of the above. Since cluster version 4. */
  sent: 34,
} as const;
/** Item counts: version, origin, sequence; opcode, name, index; opcode, key, hash; opcode, id, hash, two numbers. */
const headItems = 3;
const sentItems = 3;
const keyedItems = 3;
const numberedItems = 5;
const originEnd = 2 ** 48;

/** Reused for all commands. It grows to the longest one so far, which the request body limit bounds. */
const writer = new CborWriter(4096);

/** Encodes into a pooled buffer, which must never be transferred. */
export function encodeCommand({ origin, sequence, principal, idempotency, operation }: Command): Uint8Array {
  const form = formOf(operation);
  writer.rewind();
  const itemsBefore = headItems + (principal === undefined ? 0 : sentItems) + itemsOf(idempotency);
  writer.writeArrayLength(itemsBefore + form.length);
  writer.writeWhole(commandVersion);
  writer.writeWhole(origin);
  writer.writeWhole(sequence);
  if (principal !== undefined) writePrincipal(principal);
  if (idempotency !== undefined) writeIdempotency(idempotency);
  writer.writeWhole(form.opcode);
  form.write(writer, operation);
  return writer.copyPooled();
}

function itemsOf(idempotency: Idempotency | undefined): number {
  if (idempotency === undefined) return 0;
  return idempotency.place === undefined ? keyedItems : numberedItems;
}

function writePrincipal({ token, index }: Principal): void {
  writer.writeWhole(opcodes.sent);
  writer.writeBytes(token);
  writer.writeWhole(index);
}

function writeIdempotency({ key, requestHash, place }: Idempotency): void {
  writer.writeWhole(place === undefined ? opcodes.keyed : opcodes.numbered);
  writer.writeBytes(key);
  writer.writeBytes(requestHash);
  if (place === undefined) return;
  writer.writeWhole(place.number);
  writer.writeWhole(place.awaited);
}

/**
 * The inverse of `encodeCommand`. Keys and values are views of `bytes`, and plain `Uint8Array`s even if `bytes` is a
 * `Buffer`. Throws `CommandLimitError` for a well-formed command beyond a limit, and `CommandFormatError` for anything
 * else. The only deviation from `encodeCommand` that it accepts is a longer CBOR head.
 *
 * The limits are checked only here: ingress decodes each command before it proposes it.
 */
export function decodeCommand(bytes: Uint8Array): Command {
  const items = new CommandReader(asPlain(bytes));
  try {
    const command = readCommand(items);
    items.readEnd();
    if (items.exceededLimit !== null) throw new CommandLimitError(items.exceededLimit);
    return command;
  } catch (error) {
    throw error instanceof CodecError ? new CommandFormatError(error.message) : error;
  }
}

function readCommand(items: CommandReader): Command {
  const length = items.list("it is not an array");
  const version = items.whole();
  if (version !== commandVersion)
    throw new CommandFormatError(`its version is ${version}, this node knows ${commandVersion}`);
  const origin = items.whole();
  if (origin >= originEnd) throw new CommandFormatError("its origin is out of range");
  const sequence = items.whole();
  if (sequence === 0) throw new CommandFormatError("its sequence is 0");
  const opcode = items.whole();
  if (opcode !== opcodes.sent) {
    const { idempotency, operation } = readNamed(items, opcode, length, headItems);
    return idempotency === undefined ? { origin, sequence, operation } : { origin, sequence, idempotency, operation };
  }
  const principal = { token: readSettingName(items), index: items.whole() };
  return { origin, sequence, principal, ...readNamed(items, items.whole(), length, headItems + sentItems) };
}

/**
 * Reads the operation and its idempotency prefix, if any. `opcode` is item `itemsBefore` of the command's `length`
 * items.
 */
function readNamed(
  items: CommandReader,
  opcode: number,
  length: number,
  itemsBefore: number,
): Pick<Command, "idempotency" | "operation"> {
  if (opcode !== opcodes.keyed && opcode !== opcodes.numbered) {
    return { operation: readOperation(items, opcode, length, itemsBefore) };
  }
  const idempotency = readIdempotency(items, opcode === opcodes.numbered);
  return { idempotency, operation: readOperation(items, items.whole(), length, itemsBefore + itemsOf(idempotency)) };
}

function readIdempotency(items: CommandReader, isNumbered: boolean): Idempotency {
  const key = isNumbered ? readSessionId(items) : items.key();
  const requestHash = items.content();
  if (requestHash.length !== requestHashBytes)
    throw new CommandFormatError(`its request hash has ${requestHash.length} bytes`);
  items.checkLimit("bytes in the idempotency key", key.length, idempotencyKeyBytesMax);
  return isNumbered ? { key, requestHash, place: readPlace(items) } : { key, requestHash };
}

function readPlace(items: CommandReader): SessionPlace {
  const number = items.whole();
  const awaited = items.whole();
  if (awaited === 0 || awaited > number)
    throw new CommandFormatError(`it is write ${number} of a session that awaits ${awaited}`);
  items.checkLimit("the number of a write in its session", number, sessionNumberMax);
  items.checkLimit("awaited writes of the session", number - awaited + 1, sessionNumbersMax);
  return { number, awaited };
}

/** Reads what follows the opcode. The command's length must be `itemsBefore` plus the operation's length. */
function readOperation(items: CommandReader, opcode: number, length: number, itemsBefore: number): Operation {
  const form = formOfOpcode(opcode);
  expectLength(length, itemsBefore + form.length);
  return form.read(items);
}
