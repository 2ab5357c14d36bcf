/**
 * @module
 * Reads the `--config` file: one JSON object, with one key per setting.
 *
 * The format is JSON because Node.js parses it. Another format would add a dependency to the process that holds the
 * data. It is UTF-8, or UTF-16 with a byte order mark.
 */

import { messageOf } from "../../base/errors/caught.ts";
import { isObject } from "../../base/json/object.ts";
import { parseJsonText } from "../../base/json/parse.ts";
import { inspectNames } from "../../base/json/repeated-name.ts";
import { decodeText } from "../../base/text/decode.ts";
import { positionOf } from "../../base/text/position.ts";
import { variableValue } from "../../cluster/options/variables.ts";
import { readSmallFile } from "./file-name.ts";
import { type ConfigFile, type Flags, pathFrom, resolveSettings, type Settings, UsageError } from "./resolve.ts";
import type { Setting } from "./setting.ts";

/** Resolves a command's settings from all sources. Throws a UsageError that says what to fix. */
export function readSettings(table: readonly Setting[], flags: Flags): Settings {
  return resolveSettings(table, { flags, env: process.env, file: readConfigFile(configPathOf(flags)) });
}

/** Undefined when no config file was named. */
export function configPathOf(flags: Flags): string | undefined {
  if (typeof flags["config"] === "string") return flags["config"];
  const variable = variableValue(process.env["BALSA_CONFIG"], "path");
  return variable === undefined ? undefined : pathFrom(variable, "BALSA_CONFIG");
}

function readConfigFile(path: string | undefined): ConfigFile | undefined {
  if (path === undefined) return undefined;
  const configError = (reason: string): UsageError => new UsageError(`config file ${path}: ${reason}`);
  const decoded = decodeText(bytesOf(path, configError));
  if (decoded.kind === "fault") throw configError(decoded.why);
  const { text } = decoded;
  const parsed = parseJsonText(text);
  if (parsed.kind === "fault") throw configError(`not JSON: ${parsed.why}`);
  const { value } = parsed;
  if (!isObject(value)) throw configError('not a JSON object, as {"http": "127.0.0.1:8091"}');
  const names = inspectNames(text);
  if (names.kind === "repeated")
    throw configError(`${JSON.stringify(names.name)} is set twice, again on line ${positionOf(text, names.at).line}`);
  return { path, entries: { ...value } };
}

function bytesOf(path: string, configError: (reason: string) => UsageError): Uint8Array {
  try {
    return readSmallFile(path, "--config");
  } catch (cause) {
    throw configError(messageOf(cause));
  }
}
