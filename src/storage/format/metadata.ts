/**
 * @module
 * The encoding of a metadata change in a command: space, name, value or null, and precondition.
 */

import type { CborWriter } from "../../base/cbor/cbor-writer.ts";
import { metadataNameBytesMax, metadataValueBytesMax } from "../../kv/limits.ts";
import type { MetadataChange } from "../../kv/metadata.ts";
import { metadataSpaceCodes, metadataSpaces } from "../../kv/rows/keys.ts";
import { CommandFormatError, type CommandReader } from "./command-reader.ts";

/** A higher code is the log index of the expected item, plus the length of this list. */
const expectedCodes = ["any", "absent", "present"] as const satisfies readonly MetadataChange["expected"][];

export function writeMetadataChange(writer: CborWriter, { space, name, value, expected }: MetadataChange): void {
  writer.writeUint(metadataSpaceCodes[space]);
  writer.writeBytes(name);
  if (value === null) writer.writeNull();
  else writer.writeBytes(value);
  const isIndex = typeof expected === "number";
  writer.writeUint(isIndex ? expectedCodes.length + expected : expectedCodes.indexOf(expected));
}

export function readMetadataChange(items: CommandReader): MetadataChange {
  const code = items.uint();
  const space = metadataSpaces.find((each) => metadataSpaceCodes[each] === code);
  const name = readMetadataName(items);
  const value = items.contentOrNull();
  const expectedCode = items.uint();
  const expected = expectedCodes[expectedCode] ?? expectedCode - expectedCodes.length;
  if (space === undefined) throw new CommandFormatError(`its setting is of kind ${code}`);
  items.checkLimit("bytes in the stored form of the token or cache group", value?.length ?? 0, metadataValueBytesMax);
  return { space, name, value, expected };
}

export function readMetadataName(items: CommandReader): Uint8Array {
  const name = items.key();
  items.checkLimit("UTF-8 bytes in the name", name.length, metadataNameBytesMax);
  return name;
}
