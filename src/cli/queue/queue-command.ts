/**
 * @module
 * `balsa queue ls|show|add|retry|remove|cancel|clear|batches|repeats|unrepeat|pause|resume|pauses|group`.
 */

import { bytesOf } from "../../base/bytes.ts";
import { BalsaError } from "../../base/errors/balsa-error.ts";
import { nearest } from "../../base/errors/nearest.ts";
import { parseJsonText } from "../../base/json/parse.ts";
import { hasInexactInteger } from "../../base/json/scan.ts";
import { isParked } from "../../base/queue-format.ts";
import { decodeText } from "../../base/text/decode.ts";
import type { BalsaClient } from "../../client/balsa-client.ts";
import { describeHold, loadLimits } from "../../client/inspect/holds.ts";
import { loadItem } from "../../client/inspect/item.ts";
import { loadQueue, retryAll } from "../../client/inspect/queues.ts";
import { loadNamed, type Named, namedOf, nameRoots, type Reader } from "../../client/inspect/scan.ts";
import { clockOf, internalsOf } from "../../client/internals.ts";
import type { Queue } from "../../client/recipes/queue/queue-types.ts";
import type { ClearedState } from "../../client/recipes/queue/removal.ts";
import { isStdin } from "../args/file-name.ts";
import { type Flags, UsageError } from "../args/resolve.ts";
import { confirmAtPrompt } from "../io/confirm.ts";
import { numberFlag, outputOf, printNotice, readStdin, textFlag, withClient } from "../io/open-client.ts";
import { printDone, printResult } from "../io/print.ts";
import type { ProgressText } from "../io/progress.ts";
import { escapeLine } from "../io/terminal.ts";
import {
  listBatches,
  listPauses,
  listQueues,
  loadTimedQueue,
  printItemList,
  printRepeatList,
} from "./queue-listing.ts";
import { printGroup, printItem, printQueue } from "./queue-print.ts";

export type QueueCommandName =
  | "ls"
  | "show"
  | "add"
  | "retry"
  | "remove"
  | "cancel"
  | "clear"
  | "batches"
  | "repeats"
  | "unrepeat"
  | "pause"
  | "resume"
  | "pauses"
  | "group";

type Verb = "retried" | "removed" | "cancelled";

/** What a command on one queue works with. */
interface Target {
  readonly reader: Reader;
  readonly named: Named;
  readonly queue: Queue<unknown>;
  readonly flags: Flags;
  readonly progress: ProgressText;
}

/** Returns the exit code: 0, or 1 if any part of the work was not done. Throws a UsageError for invalid usage. */
export async function runQueueCommand(
  command: QueueCommandName,
  args: readonly string[],
  flags: Flags,
): Promise<number> {
  checkUsage(command, args, flags);
  const [name, ...rest] = args;
  const isRead = ["ls", "show", "batches", "repeats", "pauses"].includes(command);
  const isWrite = command === "group" ? flags["concurrency"] !== undefined : !isRead;
  return await withClient(flags, isWrite, async (client, progress) => {
    if (name === undefined) return await listQueues(await readerOfNames(client), flags);
    const reader = readerOf(client);
    const target = { reader, named: namedOf("queue", name), queue: client.queue(name), flags, progress };
    if (command !== "add" && (await client.keysPage({ prefix: target.named.prefix }, { limit: 1 })).items.length === 0)
      return await reportUnknownQueue(client, name);
    switch (command) {
      case "ls":
        return await printItemList(reader, target.named, flags);
      case "show":
        return rest[0] === undefined ? await showQueue(target) : await showItem(target, rest[0]);
      case "add":
        return await add(target, rest[0]);
      case "retry":
        if (rest.length === 0) return await retryDead(target);
        return await changeEach(target, "retried", rest, (queue, id) => retry(queue, id, flags["now"] === true));
      case "remove":
        return await changeEach(target, "removed", rest, remove);
      case "cancel":
        return await (rest.length === 0 ? cancelBatch(target) : changeEach(target, "cancelled", rest, cancel));
      case "clear":
        return await clear(target, clearedStateOf(rest[0]));
      case "batches":
        return await listBatches(reader, target.named, flags);
      case "repeats":
        return await printRepeatList(reader, target.named, flags);
      case "unrepeat":
        return await changeEach(target, "removed", rest, unrepeat, "repeat");
      case "pause":
      case "resume":
        return await changePause(target, command);
      case "pauses":
        return await listPauses(reader, target.named, flags);
      case "group":
        return await updateAndShowGroup(target, rest[0] ?? "");
    }
  });
}

function checkUsage(command: QueueCommandName, [name, ...rest]: readonly string[], flags: Flags): void {
  // An unset variable in a script must not pass for a missing argument.
  if (name === "") throw new UsageError("the name of the queue is empty");
  if (command === "clear") clearedStateOf(rest[0]);
  if (command === "add" ? flags["id"] === "" : rest.includes("")) throw new UsageError("the id is empty");
  if (flags["orderingKey"] === "") throw new UsageError("the ordering key is empty");
  if (flags["group"] === "") throw new UsageError("the group is empty");
  if (command === "add") checkAdd(flags);
  if (command === "group") checkLimits(flags);
  if (name === undefined && flags["state"] !== undefined)
    throw new UsageError("--state needs a queue: balsa queue ls <queue> --state <state>");
  if (name === undefined && flags["orderingKey"] !== undefined)
    throw new UsageError("--ordering-key needs a queue: balsa queue ls <queue> --ordering-key <key>");
  if (name === undefined && flags["group"] !== undefined)
    throw new UsageError("--group needs a queue: balsa queue ls <queue> --group <id>");
  if (flags["batch"] !== undefined) checkBatch(name, rest, flags);
  else if (command === "cancel" && rest.length === 0)
    throw new UsageError("say what to cancel: the ids of items, or --batch");
  if (command === "retry") checkRetry(rest, flags);
}

function checkBatch(name: string | undefined, ids: readonly string[], { batch, state }: Flags): void {
  if (batch === "") throw new UsageError("the id of the batch is empty");
  if (name === undefined) throw new UsageError("--batch needs a queue: balsa queue ls <queue> --batch <id>");
  if (ids.length > 0) throw new UsageError("--batch cannot be used with ids");
  if (state === "done") throw new UsageError("a done item does not keep its batch; balsa queue batches counts them");
}

function checkAdd({ id, group, groupConcurrency, groupRate, groupRateMax, groupRatePer, uniqueFor }: Flags): void {
  if (group !== undefined && groupConcurrency === undefined)
    throw new UsageError("--group needs --group-concurrency, the number of its items that may run at once");
  if (group === undefined && groupConcurrency !== undefined) throw new UsageError("--group-concurrency needs --group");
  if ((groupRateMax === undefined) !== (groupRatePer === undefined))
    throw new UsageError("--group-rate-max and --group-rate-per need each other");
  if (group === undefined && groupRateMax !== undefined) throw new UsageError("--group-rate-max needs --group");
  if (group === undefined && groupRate !== undefined) throw new UsageError("--group-rate needs --group");
  if (uniqueFor !== undefined && id === undefined) throw new UsageError("--unique-for needs --id");
}

function checkLimits({ concurrency, rate, rateMax, ratePer }: Flags): void {
  if ((rateMax === undefined) !== (ratePer === undefined))
    throw new UsageError("--rate-max and --rate-per need each other");
  if (concurrency === undefined && (rate ?? rateMax) !== undefined)
    throw new UsageError("a change of the rate needs --concurrency too");
}

function checkRetry(rest: readonly string[], flags: Flags): void {
  const isAll = flags["all"] === true || flags["batch"] !== undefined || flags["group"] !== undefined;
  if (flags["now"] === true && (isAll || rest.length === 0))
    throw new UsageError("--now needs the ids of items, and cannot be used with --all");
  if (flags["group"] !== undefined && rest.length > 0) throw new UsageError("--group cannot be used with ids");
  if (isAll && rest.length > 0) throw new UsageError("--all cannot be used with ids");
  if (!isAll && flags["prefix"] !== undefined) throw new UsageError("--prefix can only be used with --all");
  // An unset variable in a script must not select every item.
  if (flags["prefix"] === "") throw new UsageError("--prefix is empty: leave it out to retry all dead items");
  if (!isAll && rest.length === 0) throw new UsageError("say what to retry: the ids of dead items, or --all");
}

/** Assumes that the token may read everything. The node rejects what it may not. */
function readerOf(client: BalsaClient): Reader {
  return { client, identity: { read: [bytesOf("")] }, signal: new AbortController().signal };
}

/** Lists the queues that the token may read. If it may read none, the node's rejection is better than an empty list. */
async function readerOfNames(client: BalsaClient): Promise<Reader> {
  const { read } = await client.tokens.whoami();
  // The keys of a queue are ASCII, so no binary prefix covers them.
  const identity = { read: read.filter((prefix) => typeof prefix === "string").map(bytesOf) };
  return nameRoots(identity, "queue").length === 0 ? readerOf(client) : { ...readerOf(client), identity };
}

async function reportUnknownQueue(client: BalsaClient, name: string): Promise<number> {
  printNotice(`the queue ${JSON.stringify(name)} does not exist: it has no items and no workers`);
  const request = { filter: "", from: undefined, size: 100 };
  const { rows } = await loadNamed(await readerOfNames(client), "queue", request, async (_, named) => named.name);
  const suggestion = nearest(name, rows);
  printNotice(
    suggestion === undefined ? "balsa queue ls lists the queues" : `did you mean ${JSON.stringify(suggestion)}?`,
  );
  return 1;
}

async function showQueue({ reader, named, queue, flags }: Target): Promise<number> {
  const loaded = await loadTimedQueue(reader, named);
  const { waiting, running, dead } = await queue.counts();
  const exact = (count: number) => ({ count, isCut: false });
  printQueue(flags, { ...loaded, waiting: exact(waiting), running: exact(running), dead: exact(dead) });
  return 0;
}

async function showItem({ reader, named, queue, flags }: Target, id: string): Promise<number> {
  const { link } = internalsOf(reader.client);
  const item = await queue.get(id);
  if (item === undefined) {
    printNotice(`the item ${JSON.stringify(id)} does not exist`);
    return 1;
  }
  const isWaiting = item.state === "waiting";
  const details = isWaiting || item.error !== undefined ? await loadItem(reader, named, id) : undefined;
  const summary = isWaiting ? await loadTimedQueue(reader, named) : undefined;
  const row = details?.row ?? summary?.unqueued.find((each) => each.id === id);
  if (summary === undefined || row === undefined) {
    printItem(flags, id, item, details?.stack);
    return 0;
  }
  const limits = await loadLimits(reader, link, named, [row]);
  const heldBackBy = describeHold(summary, limits, row, clockOf(reader.client).now());
  // The time of a parked item is not its own, and may be a year away.
  const { at: _, ...timeless } = item;
  printItem(flags, id, { ...(isParked(row.key) ? timeless : item), heldBackBy }, details?.stack);
  return 0;
}

async function changePause({ named, queue, flags }: Target, command: "pause" | "resume"): Promise<number> {
  const group = textFlag(flags, "group");
  const options = { for: durationFlag(flags, "for") };
  if (command === "pause") await (group === undefined ? queue.pause(options) : queue.pauseGroup(group, options));
  else await (group === undefined ? queue.resume() : queue.resumeGroup(group));
  printDone(outputOf(flags), { queue: named.name, ...(group !== undefined && { group }) });
  return 0;
}

async function updateAndShowGroup({ queue, flags }: Target, id: string): Promise<number> {
  const concurrency = numberFlag(flags, "concurrency");
  const idle = `the group ${JSON.stringify(id)} has no due or running items, and no open window`;
  if (concurrency !== undefined && !(await queue.updateGroup({ id, concurrency, rate: rateIn(flags, "rate") }))) {
    printNotice(`nothing was changed: ${idle}; its next add sets its limits`);
    return 1;
  }
  const status = await queue.group(id);
  if (status === undefined) printNotice(idle);
  else printGroup(flags, id, status);
  return status === undefined && concurrency === undefined ? 1 : 0;
}

function durationFlag(flags: Flags, name: string): string | undefined {
  const ms = numberFlag(flags, name);
  return ms === undefined ? undefined : `${ms}ms`;
}

/** From the flag `name`, which removes the rate, or from the two that start with it. */
function rateIn(flags: Flags, name: "rate" | "groupRate"): { max: number; per: string } | null | undefined {
  const [max, per] = [numberFlag(flags, `${name}Max`), durationFlag(flags, `${name}Per`)];
  if (max !== undefined && per !== undefined) return { max, per };
  return flags[name] === undefined ? undefined : null;
}

async function add({ reader, named, queue, flags, progress }: Target, argument: string | undefined): Promise<number> {
  const value = await readItemValue(argument, progress);
  const [delay, uniqueFor] = [durationFlag(flags, "delay"), durationFlag(flags, "uniqueFor")];
  const id = textFlag(flags, "id");
  const orderingKey = textFlag(flags, "orderingKey");
  const priority = numberFlag(flags, "priority");
  const [groupId, concurrency] = [textFlag(flags, "group"), numberFlag(flags, "groupConcurrency")];
  const rate = rateIn(flags, "groupRate");
  const group = groupId === undefined || concurrency === undefined ? undefined : { id: groupId, concurrency, rate };
  // The item's due time needs the cluster's clock, and the command has had no response yet.
  await internalsOf(reader.client).link.checkClock();
  // Unlike `add`, it says whether the id was free.
  const [item] = await queue.addMany([{ value, id, delay, orderingKey, priority, group, uniqueFor }]);
  if (item?.added !== true) {
    const why =
      uniqueFor === undefined
        ? "exists already; balsa queue remove deletes it"
        : "exists already, or the time of an earlier --unique-for has not passed";
    printNotice(`nothing was added: the item ${JSON.stringify(id)} ${why}`);
    return 1;
  }
  printResult(outputOf(flags), item.id, { queue: named.name, id: item.id }, ["queue", "id"]);
  return 0;
}

/** Returns undefined if it has changed the item, and else the reason why not. */
type Change = (queue: Queue<unknown>, id: string) => Promise<string | undefined>;

/** Goes on after an item that cannot be changed. Prints the count also after an error. */
async function changeEach(
  target: Target,
  verb: Verb,
  ids: readonly string[],
  change: Change,
  noun = "item",
): Promise<number> {
  const distinct = new Set(ids);
  let count = 0;
  try {
    for (const id of distinct) {
      const reason = await change(target.queue, id);
      if (reason === undefined) count += 1;
      else printNotice(`the ${noun} ${JSON.stringify(id)} was not ${verb}: ${reason}`);
    }
  } finally {
    printCount(target, verb, count);
  }
  return count === distinct.size ? 0 : 1;
}

async function retry(queue: Queue<unknown>, id: string, now: boolean): Promise<string | undefined> {
  try {
    await queue.retry(id, { now });
    return undefined;
  } catch (cause) {
    if (!(cause instanceof BalsaError) || cause.code !== "KEY_NOT_FOUND") throw cause;
  }
  const item = await queue.get(id);
  if (item === undefined) return "it does not exist";
  const waitsAfterFailure = item.state === "waiting" && item.attempts > 0;
  if (item.state === "dead" || (now && waitsAfterFailure)) return await retry(queue, id, now);
  if (now) return item.state === "waiting" ? "it has no delay or backoff" : `it is ${item.state}`;
  return `it is ${item.state}, not dead${waitsAfterFailure ? "; --now ends its backoff" : ""}`;
}

async function remove(queue: Queue<unknown>, id: string): Promise<string | undefined> {
  if (await queue.remove(id)) return undefined;
  return (await queue.get(id)) === undefined ? "it does not exist" : "it is running; balsa queue cancel ends it";
}

async function cancel(queue: Queue<unknown>, id: string): Promise<string | undefined> {
  return (await queue.cancel(id)) ? undefined : "it does not exist";
}

async function unrepeat(queue: Queue<unknown>, id: string): Promise<string | undefined> {
  return (await queue.unrepeat(id)) ? undefined : "it does not exist";
}

function clearedStateOf(text: string | undefined): ClearedState {
  if (text === "waiting" || text === "dead" || text === "done") return text;
  throw new UsageError(`the state is ${JSON.stringify(text)}, and has to be waiting, dead or done`);
}

async function clear(target: Target, state: ClearedState): Promise<number> {
  const { reader, named, queue, flags } = target;
  const { count, isCut } = (await loadQueue(reader, named))[state];
  const items = `${isCut ? "more than " : ""}${count} ${state} ${count === 1 ? "item" : "items"}`;
  const question = `This deletes ${items} of the queue ${JSON.stringify(named.name)}. Go on?`;
  if (count > 0 && !(await confirmAtPrompt(question, flags))) return 1;
  printCount(target, "removed", await queue.clear(state));
  return 0;
}

async function retryDead(target: Target): Promise<number> {
  const { reader, named, flags, progress } = target;
  const queue = await loadQueue(reader, named);
  let count = 0;
  try {
    const onRetried = (retried: number): void => {
      count = retried;
      progress.text = `${retried} items retried so far`;
    };
    const scope = { batch: textFlag(flags, "batch"), group: textFlag(flags, "group") };
    await retryAll(reader, queue, textFlag(flags, "prefix") ?? "", onRetried, scope);
  } finally {
    printCount(target, "retried", count);
  }
  return 0;
}

async function cancelBatch(target: Target): Promise<number> {
  printCount(target, "cancelled", await target.queue.cancelBatch(textFlag(target.flags, "batch") ?? ""));
  return 0;
}

function printCount({ named, flags }: Target, verb: Verb, count: number): void {
  printResult<Record<string, unknown>>(outputOf(flags), String(count), { queue: named.name, [verb]: count }, [
    "queue",
    verb,
  ]);
}

/**
 * Reads the value of `balsa queue add` from its argument or from stdin.
 *
 * Throws a UsageError unless a worker would get the value as it was written.
 */
async function readItemValue(argument: string | undefined, progress: ProgressText): Promise<unknown> {
  const text = argument === undefined || isStdin(argument) ? await textOfStdin(progress) : argument;
  if (text.trim() === "") throw new UsageError("the value is empty, and has to be JSON, such as {}");
  const parsed = parseJsonText(text);
  if (parsed.kind === "fault") throw new UsageError(`the value is not JSON: ${escapeLine(parsed.why)}`);
  for (const [, number] of text.matchAll(/"[^"\\]*(?:\\.[^"\\]*)*"|(\d[\d.eE+-]*)/g)) {
    if (number !== undefined && !isKept(number))
      throw new UsageError(`the number ${number.slice(0, 40)} is too large for JavaScript; write it in double quotes`);
  }
  return parsed.value;
}

function isKept(number: string): boolean {
  return Number.isFinite(Number(number)) && !hasInexactInteger(number);
}

async function textOfStdin(progress: ProgressText): Promise<string> {
  const decoded = decodeText(await readStdin("the value", progress));
  if (decoded.kind === "text") return decoded.text;
  throw new UsageError(`the value on stdin is not UTF-8: ${decoded.why}`);
}
