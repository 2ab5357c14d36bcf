/**
 * @module
 * Commands as bytes: the CBOR of a positional list, `[version, origin, sequence, …operation]`.
 *
 * Sent with a token, it has a code, the token's name and place in the log next. With an idempotency key its code, key and
 * hash of the request stand before the operation. A write of a session has another code there, and its number and the lowest
 * awaited one after the hash. Operations are in `operation.ts`. A node refuses a version that it does not know.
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

/** Of what may stand before the operation. */
const opcodes = {
  /** Idempotency key and hash of the request come first, then the operation. */
  keyed: 32,
  /** The same of a write in a session: its id, the hash, the write's number and the lowest awaited. From level 3 on. */
  numbered: 33,
  /** Name and place of the token that it was sent with come first, then all the above. From level 4 on. */
  sent: 34,
} as const;
/** Version, origin and sequence; `sent`, name and place; `keyed`, key and hash; `numbered`, id, hash and two numbers. */
const headItems = 3;
const sentItems = 3;
const keyedItems = 3;
const numberedItems = 5;
const originEnd = 2 ** 48;

/** Used for one command after the other. As long as the longest yet, whose length the bodies of requests bound. */
const writer = new CborWriter(4096);

/** In bytes that share a larger buffer with others: never to be transferred. */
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
 * The inverse of `encodeCommand`. Keys and values are views of `bytes`, plain `Uint8Array`s also when `bytes` are a
 * `Buffer`. Throws `CommandLimitError` for a well-formed command beyond a limit, and `CommandFormatError` for anything
 * else. Only heads may be longer than `encodeCommand` writes them.
 *
 * The limits are checked here alone: ingress decodes each command before it proposes it.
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

/** The operation, and what makes it the same if it comes again. `opcode` is item `itemsBefore` of the command's `length`. */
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

/** Reads what follows the opcode. The command has to be as long as its operation says, with so many items before it. */
function readOperation(items: CommandReader, opcode: number, length: number, itemsBefore: number): Operation {
  const form = formOfOpcode(opcode);
  expectLength(length, itemsBefore + form.length);
  return form.read(items);
}
