/**
 * @module
 * Detects the format of an import from its first line, and reads its keys.
 */

import { isObject } from "../../base/json/object.ts";
import { etcdDatabaseAdvice, isEtcdDatabase } from "../../storage/backup/etcd-database.ts";
import { magicPrefix } from "../../storage/backup/format.ts";
import { EntryReader, type Warn } from "./import-entry.ts";
import { itemsOfEnv } from "./import-env.ts";
import { itemsOfJson } from "./import-json.ts";
import {
  entryOfLine,
  ImportError,
  type ImportedItem,
  importBytesMax,
  linesIn,
  textOfLine,
  tooLarge,
} from "./import-line.ts";

/**
 * Lines of JSON are streamed, and `position.line` tracks the current line. Every other format is read completely and
 * validated before its first key is yielded, and `position.line` stays 0. Throws an ImportError.
 */
export async function* readImport(
  chunks: AsyncIterable<Uint8Array>,
  position: { line: number },
  warn: Warn,
): AsyncGenerator<ImportedItem, void, void> {
  let format: "lines" | "whole" | undefined;
  const reader = new EntryReader();
  let number = 0;
  let bytes = 0;
  let text = "";
  for await (const line of linesIn(chunks)) {
    number += 1;
    format ??= formatOf(line);
    if (format === "lines") {
      position.line = number;
      const entry = entryOfLine(line);
      if (entry !== undefined) yield* reader.read(entry);
      continue;
    }
    bytes += line.byteLength + 1;
    if (bytes > importBytesMax) throw tooLarge("this format is read whole, and the input");
    text += `${textOfLine(line, `line ${number}, `)}\n`;
  }
  reader.end(warn);
  if (format === "whole") yield* /^\s*[[{]/.test(text) ? itemsOfJson(text, warn) : itemsOfEnv(text, warn);
}

/** Undefined for an empty line. */
function formatOf(line: Buffer): "lines" | "whole" | undefined {
  if (line[0] === 0x1f && line[1] === 0x8b) throw new ImportError("it is compressed: unpack it first, with gunzip");
  if (isEtcdDatabase(line)) throw new ImportError(`it is ${etcdDatabaseAdvice}`);
  const text = line.toString().trim();
  if (text.startsWith(magicPrefix)) throw new ImportError("it is a backup: use balsa snapshot restore --into");
  if (text === "") return undefined;
  try {
    const value: unknown = JSON.parse(text);
    return isObject(value) && ("key" in value || "keyBase64" in value) ? "lines" : "whole";
  } catch {
    return /^\{\s*"key(Base64)?".*\}$/.test(text) ? "lines" : "whole";
  }
}
