/**
 * @module
 * `balsa get|put|increment|del|keys|txn|compact|status|health`: data goes to stdout, everything else to stderr.
 */

import { existsSync, statSync } from "node:fs";
import { BalsaError } from "../../base/errors/balsa-error.ts";
import { shellWord } from "../../base/errors/shell-word.ts";
import { type Duration } from "../../base/json/duration.ts";
import { parseJsonText } from "../../base/json/parse.ts";
import { decodeText } from "../../base/text/decode.ts";
import type { Item, KeyHead } from "../../client/api/item.ts";
import type { Condition } from "../../client/api/put.ts";
import { type BalsaClient, type DeleteResult } from "../../client/balsa-client.ts";
import type { KeyRange, ReadOptions } from "../../client/call/range.ts";
import { TextSearch } from "../../client/inspect/search.ts";
import { internalsOf } from "../../client/internals.ts";
import { isStdin } from "../args/file-name.ts";
import { type Flags, UsageError } from "../args/resolve.ts";
import { adviceOnKey, adviceOnPattern } from "../io/advice.ts";
import { confirmDelete, confirmEveryKey, deletesEverything } from "../io/confirm.ts";
import {
  keyOf,
  levelOf,
  listingOutputOf,
  numberFlag,
  outputOf,
  printNotice,
  readStdin,
  selectedRange,
  textFlag,
  withClient,
} from "../io/open-client.ts";
import { printDone, printResult, printValue } from "../io/print.ts";
import { ItemPrinter, printTransaction } from "../io/print-items.ts";
import type { ProgressText } from "../io/progress.ts";
import { runHealth, runStatus } from "../status/status-command.ts";
import { adviceOnJson, requireJson } from "./json-value.ts";
import { RowPrinter, readRows } from "./list-folders.ts";

export type DataCommandName = "get" | "put" | "increment" | "del" | "keys" | "txn" | "compact" | "status" | "health";

const writeCommands: ReadonlySet<DataCommandName> = new Set(["put", "increment", "del", "txn", "compact"]);

/** Returns the exit code: 0, or 1 on failure or a missing key. Throws a UsageError for invalid usage. */
export async function runDataCommand(name: DataCommandName, args: readonly string[], flags: Flags): Promise<number> {
  return await withClient(flags, writeCommands.has(name), async (client, progress) => {
    switch (name) {
      case "get":
        return flags["prefix"] === true
          ? await list(client, { prefix: args[0] ?? "" }, { ...flags, values: true }, progress)
          : await get(client, keyOf(args), flags);
      case "put":
        return await put(client, keyOf(args), args[1], flags, progress);
      case "increment":
        return await increment(client, keyOf(args), args[1] ?? "1", flags);
      case "del":
        return await del(client, args, flags, progress);
      case "keys":
        return await keys(client, args[0], flags, progress);
      case "txn":
        return await txn(client, args[0], flags, progress);
      case "compact":
        return await compact(client, args[0] ?? "", flags);
      case "status":
        return await runStatus(client, flags);
      case "health":
        return await runHealth(client, flags);
    }
  });
}

async function get(client: BalsaClient, key: string, flags: Flags): Promise<number> {
  const found = await client.get(key, readOptionsOf(flags));
  if (found === undefined) {
    printNotice(`the key ${JSON.stringify(key)} does not exist`);
    printNotice(adviceOnKey(key));
    return 1;
  }
  printValue(outputOf(flags), key, found);
  return 0;
}

/** A duration needs the cluster's time, and the command has had no response yet. */
async function expiryOf(client: BalsaClient, flags: Flags): Promise<Date | Duration | undefined> {
  const expires = flags["expires"] as Date | Duration | undefined;
  if (typeof expires === "string") await internalsOf(client).link.checkClock();
  return expires;
}

async function put(
  client: BalsaClient,
  key: string,
  argument: string | undefined,
  flags: Flags,
  progress: ProgressText,
): Promise<number> {
  const value = await valueToPut(argument, progress);
  if (flags["requireJson"] === true) requireJson(value);
  const lifetime = {
    ttlMs: numberFlag(flags, "ttl"),
    lease: textFlag(flags, "lease"),
    expires: await expiryOf(client, flags),
  };
  const result = await client.put(key, value, { ...lifetime, condition: conditionOf(flags) });
  printResult(outputOf(flags), "OK", { key, ...result }, ["key", "modRevision"]);
  if (flags["requireJson"] !== true) printNotice(adviceOnJson(value));
  return 0;
}

async function increment(client: BalsaClient, key: string, argument: string, flags: Flags): Promise<number> {
  const by = /^-?\d+$/.test(argument) ? Number(argument) : Number.NaN;
  if (!Number.isSafeInteger(by))
    throw new UsageError(`${JSON.stringify(argument)} is not a safe integer, such as 1 or -5`);
  const options = { ttlMs: numberFlag(flags, "ttl"), expires: await expiryOf(client, flags) };
  const value = await client.increment(key, by, options);
  printResult(outputOf(flags), String(value), { key, value }, ["key", "value"]);
  return 0;
}

async function del(
  client: BalsaClient,
  args: readonly string[],
  flags: Flags,
  progress: ProgressText,
): Promise<number> {
  const atomic = flags["atomic"] !== false;
  if (!atomic && flags["prefix"] !== true) throw new UsageError("--no-atomic needs --prefix");
  const printDeleted = (key: string, result: DeleteResult): void =>
    printResult(outputOf(flags), String(result.deleted), { key, ...result }, ["key", "deleted", "revision"]);
  if (flags["prefix"] === true) {
    const prefix = args[0] ?? "";
    if (!(await confirmDelete(client, prefix, flags))) return 1;
    if (!atomic) progress.text = "deleting in pages";
    printDeleted(prefix, await client.deleteRange({ prefix }, { atomic }));
    return 0;
  }
  const condition = conditionOf(flags);
  const key = keyOf(args);
  const options = condition === undefined || condition === "absent" ? {} : { condition };
  const result = await client.delete(key, options);
  printDeleted(key, result);
  if (result.deleted === 0) printNotice(adviceOnKey(key));
  return 0;
}

async function keys(
  client: BalsaClient,
  prefix: string | undefined,
  flags: Flags,
  progress: ProgressText,
): Promise<number> {
  const range = selectedRange(prefix === undefined ? undefined : { prefix }, flags) ?? { prefix: "" };
  if (flags["count"] !== true) return await list(client, range, flags, progress);
  const count = await client.count(range, readOptionsOf(flags));
  printResult(outputOf(flags), String(count), { count }, ["count"]);
  if (count === 0 && prefix !== undefined) printNotice(adviceOnPattern(prefix));
  return 0;
}

async function list(client: BalsaClient, range: KeyRange, flags: Flags, progress: ProgressText): Promise<number> {
  const order = flags["reverse"] === true ? ("desc" as const) : undefined;
  const options = { ...readOptionsOf(flags), order, limit: numberFlag(flags, "limit") };
  const values = flags["values"] === true;
  const output = listingOutputOf(flags);
  const delimiter = textFlag(flags, "delimiter");
  if (delimiter === "") throw new UsageError("--delimiter is empty");
  if (delimiter !== undefined) {
    const rows = readRows(client, range, { ...options, delimiter }, values);
    return await printAll(range, rows, new RowPrinter(output, values), progress);
  }
  const text = textFlag(flags, "contains");
  if (text === "") throw new UsageError("--contains is empty");
  if (text !== undefined) {
    const onSearched = (count: number): void => {
      progress.text = `${count} keys searched so far`;
    };
    const all = client.list(range, { ...options, limit: undefined });
    const matches = searchKeys(all, { text, limit: options.limit, values, onSearched });
    return await printAll(range, matches, new ItemPrinter(output, values));
  }
  const items = values ? client.list(range, options) : client.keys(range, options);
  return await printAll(range, items, new ItemPrinter(output, values), progress);
}

async function printAll<Listed>(
  { prefix }: KeyRange,
  items: AsyncIterable<Listed>,
  printer: { print(item: Listed): Promise<boolean>; end(): Promise<void> | void },
  progress?: ProgressText,
): Promise<number> {
  let count = 0;
  for await (const item of items) {
    if (!(await printer.print(item))) return 0;
    count += 1;
    if (progress !== undefined) progress.text = `${count} keys so far`;
  }
  await printer.end();
  if (count === 0 && typeof prefix === "string") printNotice(adviceOnPattern(prefix));
  return 0;
}

async function txn(
  client: BalsaClient,
  argument: string | undefined,
  flags: Flags,
  progress: ProgressText,
): Promise<number> {
  const fromStdin = argument === undefined || isStdin(argument);
  const input = fromStdin ? await readStdin("the transaction", progress) : argument;
  if (input.length === 0) throw new UsageError(`${fromStdin ? "stdin" : "the transaction"} is empty`);
  const json = transactionText(input);
  const effect = "this transaction may delete the whole store";
  if (deletesEverything(JSON.parse(json)) && !(await confirmEveryKey(effect, flags))) return 1;
  printTransaction(outputOf(flags), await client.txnJson(json));
  return 0;
}

async function compact(client: BalsaClient, argument: string, flags: Flags): Promise<number> {
  const revision = /^[1-9]\d{0,14}$/.test(argument) ? Number(argument) : 0;
  if (revision === 0) throw new UsageError(`${JSON.stringify(argument)} is not a revision, a whole number above 0`);
  const { compactedRevision } = await client.compact(revision);
  printDone(outputOf(flags), { compactedRevision: String(compactedRevision) });
  return 0;
}

function readOptionsOf(flags: Flags): ReadOptions {
  const level = levelOf(flags);
  const maxAgeMs = numberFlag(flags, "maxAge");
  if (maxAgeMs !== undefined && level !== "stale")
    throw new UsageError("--max-age can only be used with --level stale");
  return { level, maxAgeMs, revision: numberFlag(flags, "revision") };
}

function conditionOf(flags: Flags): Condition | undefined {
  if (flags["ifAbsent"] === true) return "absent";
  if (flags["ifPresent"] === true) return "present";
  const modRevision = numberFlag(flags, "ifRevision");
  return modRevision === undefined ? undefined : { modRevision };
}

/**
 * Throws a UsageError for bytes that are not text. For invalid JSON it throws BAD_REQUEST, as a node would, without
 * sending a request.
 */
export function transactionText(input: string | Uint8Array): string {
  const text = typeof input === "string" ? input : textOf(input);
  const parsed = parseJsonText(text);
  if (parsed.kind === "fault") throw new BalsaError("BAD_REQUEST", `the transaction is not JSON: ${parsed.why}`);
  return text;
}

function textOf(bytes: Uint8Array): string {
  const decoded = decodeText(bytes);
  if (decoded.kind === "text") return decoded.text;
  throw new UsageError(
    `the transaction on stdin is not UTF-8: ${decoded.why}; other bytes go into JSON as base64, under keyBase64 and so on`,
  );
}

/**
 * Reads the value of `balsa put` from its argument or from stdin.
 *
 * Throws a UsageError for empty stdin, as after a failed pipe, and for `@file`, which names a file in curl and Consul.
 */
async function valueToPut(argument: string | undefined, progress: ProgressText): Promise<string | Uint8Array> {
  if (argument === undefined || argument === "-") {
    const value = await readStdin("the value", progress);
    if (value.length === 0) throw new UsageError('stdin is empty; to store an empty value: balsa put <key> ""');
    return value;
  }
  const file = argument.slice(1);
  if (!argument.startsWith("@") || !existsSync(file) || statSync(file).isDirectory()) return argument;
  throw new UsageError(
    `${JSON.stringify(argument)} names a file; to store its content: balsa put <key> < ${shellWord(file)}; to store the text itself, pass it on stdin`,
  );
}

interface SearchOptions {
  readonly text: string;
  /** The most matches. */
  readonly limit: number | undefined;
  /** Whether the matches keep their values. */
  readonly values: boolean;
  /** Called for each key, with the number of keys so far. */
  readonly onSearched: (count: number) => void;
}

/** `balsa keys --contains`: filters an ordinary listing, and keeps no item. */
async function* searchKeys(
  items: AsyncIterable<Item>,
  { text, limit, values, onSearched }: SearchOptions,
): AsyncGenerator<KeyHead | Item, void, void> {
  const search = new TextSearch(text);
  let [searched, found] = [0, 0];
  for await (const item of items) {
    onSearched(++searched);
    if (!search.matches(item)) continue;
    const { key, createRevision, modRevision, version, lease, expires } = item;
    yield values ? item : { key, createRevision, modRevision, version, lease, ...(expires && { expires }) };
    if (++found === limit) return;
  }
}
