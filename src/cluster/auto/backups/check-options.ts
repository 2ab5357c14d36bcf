/**
 * @module
 * Validates the option `backups` of `auto`, and fills in its defaults.
 */

import { StartError } from "../../../base/errors/balsa-error.ts";
import { isObject } from "../../../client/call/response.ts";
import { describeValue } from "../../options/expectation.ts";
import { backupDefaults, backupEveryMsMin } from "../../options/options.ts";
import { intendedPath } from "../../options/user-path.ts";
import type { AutoBackups, BackupStore } from "./options.ts";

export interface CheckedBackups {
  /** A directory, or the program's store. */
  readonly destination: string | BackupStore;
  readonly everyMs: number;
  readonly keep: number;
  readonly tokens: boolean;
  readonly restore: boolean;
}

/** Throws a StartError that names the field. */
export function checkBackups(backups: AutoBackups): CheckedBackups {
  if (!isObject(backups)) reject("", backups, '{ directory: "./backups", everyMs: 86_400_000, keep: 7 }');
  const given: AutoBackups = backups;
  const { everyMs = backupDefaults.everyMs, keep = backupDefaults.keep, tokens = false, restore = false } = given;
  if (!(Number(everyMs) >= backupEveryMsMin)) reject(".everyMs", everyMs, `at least ${backupEveryMsMin}`);
  if (!Number.isInteger(keep) || keep < 1) reject(".keep", keep, "a whole number from 1");
  if (typeof tokens !== "boolean") reject(".tokens", tokens, "true or false");
  if (typeof restore !== "boolean") reject(".restore", restore, "true or false");
  return { destination: destinationOf(given), everyMs: Number(everyMs), keep, tokens, restore };
}

function destinationOf({ directory, store }: AutoBackups): string | BackupStore {
  if ((directory === undefined) === (store === undefined))
    throw new StartError("backups needs either a directory or a store, and not both");
  if (store !== undefined) {
    const methods = ["list", "read", "write", "delete"];
    if (isObject(store) && methods.every((name) => typeof store[name] === "function")) return store;
    // The value is not shown: it may hold credentials.
    throw new StartError(`backups.store needs the methods ${methods.join(", ")}, as s3Backups(client, { bucket }) has`);
  }
  if (typeof directory !== "string" || directory === "") reject(".directory", directory, "a path");
  return intendedPath(directory, "backups.directory");
}

function reject(field: string, value: unknown, expected: string): never {
  throw new StartError(`backups${field} is ${describeValue(value)}, and has to be ${expected}`);
}
