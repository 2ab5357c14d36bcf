/**
 * @module
 * The encoding of a metadata change in a command: space, name, value or null, and precondition.
 */

import type { CborWriter } from "../../base/cbor/cbor-writer.ts";
import { settingNameBytesMax, settingValueBytesMax } from "../../kv/limits.ts";
import { settingSpaceCodes, settingSpaces } from "../../kv/rows/keys.ts";
import type { SettingChange } from "../../kv/setting.ts";
import { CommandFormatError, type CommandReader } from "./command-reader.ts";

/** A higher code is the log index of the expected item, plus the length of this list. */
const expectedCodes = ["any", "absent", "present"] as const satisfies readonly SettingChange["expected"][];

export function writeSettingChange(writer: CborWriter, { space, name, value, expected }: SettingChange): void {
  writer.writeWhole(settingSpaceCodes[space]);
  writer.writeBytes(name);
  if (value === null) writer.writeNull();
  else writer.writeBytes(value);
  const isIndex = typeof expected === "number";
  writer.writeWhole(isIndex ? expectedCodes.length + expected : expectedCodes.indexOf(expected));
}

export function readSettingChange(items: CommandReader): SettingChange {
  const code = items.whole();
  const space = settingSpaces.find((each) => settingSpaceCodes[each] === code);
  const name = readSettingName(items);
  const value = items.contentOrNull();
  const expectedCode = items.whole();
  const expected = expectedCodes[expectedCode] ?? expectedCode - expectedCodes.length;
  if (space === undefined) throw new CommandFormatError(`its setting is of kind ${code}`);
  items.checkLimit("bytes in the stored form of the token or cache group", value?.length ?? 0, settingValueBytesMax);
  return { space, name, value, expected };
}

export function readSettingName(items: CommandReader): Uint8Array {
  const name = items.key();
  items.checkLimit("UTF-8 bytes in the name", name.length, settingNameBytesMax);
  return name;
}
