/**
 * @module
 * Defines `balsa queue`: its subcommands, options and examples.
 */

import { type Command, InvalidArgumentError, Option } from "commander";
import { shellWord } from "../../base/errors/shell-word.ts";
import { groupConcurrencyMax, priorityMax } from "../../base/queue-format.ts";
import { jsonOption, parseDurationFlag, parseDurationOrZero, parseLimitFlag, yesOption } from "../args/option.ts";
import { addCommand, type CommandSpec } from "../data/data-program.ts";
import type { Invocation } from "../data/run-program.ts";
import type { QueueCommandName } from "./queue-command.ts";

const queueHelp = `
A queue exists while it has items, batches, repeats, workers or a pause. It also stays during a uniqueFor, for a
day after unrepeat, and permanently once a worker has used rate. For any other name, all commands but add exit 1.`;

const states = ["dead", "running", "waiting", "done"];

const commandSpecs: Readonly<Record<QueueCommandName, CommandSpec>> = {
  ls: {
    usage: "ls [queue]",
    description: "list the queues with their counts and oldest wait, or the items of a queue",
    options: [
      new Option("--state <state>", "only the items in this state").choices(states).argParser(stateOf),
      new Option("--prefix <text>", "only the names or ids that start with this"),
      new Option("--ordering-key <key>", "only the items with this ordering key"),
      new Option("--group <id>", "only the items of this group").conflicts("orderingKey"),
      new Option("--batch <id>", "only the dead, running and waiting items of this batch"),
      new Option("--limit <n>", "print at most this many queues, or items of each state")
        .argParser(parseLimitFlag)
        .default(100),
    ],
    details: `
Counts stop at 1000+, and long values are truncated. --json prints one line per row, with complete values, and its field
capped names the counts that have stopped. heldBack counts the items that wait for their line or group, and pausedUntil
is the end of a timed pause. -o simple omits repeats, batches, heldBack and pausedGroups while they are 0.

If the option replace has given a running item a new value, that value is listed as waiting, with change=true.

An item has its orderingKey or group, its batchId unless it is done, and behind=true while it waits for earlier items of
its line, or for a place in its group. A waiting item also has postponements and groupPaused=true, if they apply. An item
that only advances in its line is printed once, so a script may remove items while it reads the output.`,
    example: "balsa queue ls\nbalsa queue ls mails --state dead\nbalsa queue ls mails --json   (one line per item)",
  },
  show: {
    usage: "show <queue> [id]",
    description: "print the exact counts of a queue, or an item with its value and what holds it back",
    details: `
An item has its orderingKey or group, and its batchId. heldBackBy says why it waits, in words that may change. A queue
has the fields of balsa queue ls.`,
    example: "balsa queue show mails\nbalsa queue show mails welcome/ada --json",
  },
  add: {
    usage: "add <queue> [value]",
    description: "add a JSON value, and print its id; without one, or with -, read it from stdin",
    options: [
      new Option("--id <id>", "the item's id (exit 1 if it is waiting, running or dead already)"),
      new Option("--delay <time>", "wait this long before the first attempt, such as 10m").argParser(
        parseDurationOrZero,
      ),
      new Option("--priority <n>", "from -100 to 100; the highest runs first (default 0)").argParser(priorityOf),
      new Option("--ordering-key <key>", "run it after the earlier items with this key").conflicts([
        "delay",
        "priority",
      ]),
      new Option("--group <id>", "limit how many items with this group run at once").conflicts([
        "orderingKey",
        "priority",
      ]),
      new Option("--group-concurrency <n>", `that limit, from 1 to ${groupConcurrencyMax}`).argParser(concurrencyOf),
      new Option("--group-rate <null>", "remove the group's rate")
        .choices(["null"])
        .conflicts(["groupRateMax", "groupRatePer"]),
      new Option("--group-rate-max <n>", "how many of the group's items may start in a window").argParser(rateMaxOf),
      new Option("--group-rate-per <time>", "the length of that window, such as 1m").argParser(parseDurationFlag),
      new Option("--unique-for <time>", "with --id: add that id only once in this time, such as 3d").argParser(
        parseDurationFlag,
      ),
    ],
    details: `
--ordering-key appends the item to the line of that key, and cannot be used with --delay or --priority.

--group needs --group-concurrency, and cannot be used with --ordering-key or --priority. --group-rate-max and
--group-rate-per set the group's rate. Without them it stays, until the group is idle and its window has ended.

--unique-for exits 1 if an add with that option has added the id within its time, even if the item is done or removed.`,
    example: `balsa queue add mails ${shellWord('{"to":"ada@example.com"}')} --id welcome/ada\nbalsa queue add mails - < mail.json`,
  },
  retry: {
    usage: "retry <queue> [id...]",
    description: "let dead items start again, and print how many",
    options: [
      new Option("--now", "with ids: also end the delay or backoff of waiting items"),
      new Option("--all", "retry each dead item once"),
      new Option("--batch <id>", "like --all, for the dead items of this batch"),
      new Option("--group <id>", "like --all, for the dead items of this group"),
      new Option("--prefix <text>", "with --all: only the ids that start with this"),
    ],
    details: `
Exits 1 if it has skipped any of the ids.

--all retries the dead items of each line in the order in which they died, or by id after an import. It stops at the
first error, so repeating it keeps that order. A retry changes no count of a batch.

With --now, waiting items keep their attempts, and their places in their lines. An item of a group still waits for a
place. It cannot be used with --all.`,
    example:
      "balsa queue retry mails welcome/ada\nbalsa queue retry mails welcome/ada --now\nbalsa queue retry mails --all\nbalsa queue retry rows --batch import/may",
  },
  remove: {
    usage: "remove <queue> <id...>",
    description: "delete waiting, dead or done items, and print how many",
    details: `
Exits 1 if it has skipped any of the ids. Only balsa queue cancel deletes a running item.`,
    example: "balsa queue remove mails welcome/ada",
  },
  cancel: {
    usage: "cancel <queue> [id...]",
    description: "delete items in any state, end their running attempts, and print how many",
    options: [new Option("--batch <id>", "cancel the waiting and running items of this batch, and stop its adder")],
    details: `
Exits 1 if it has skipped any of the ids, or if the batch does not exist.

With --batch, dead items stay, and the batch's finally is added as usual. If the command fails, repeat it.`,
    example: "balsa queue cancel mails welcome/ada\nbalsa queue cancel rows --batch import/may",
  },
  clear: {
    usage: "clear <queue> <state>",
    description: "delete all items that are waiting, dead or done, and print how many",
    options: [yesOption()],
    example: "balsa queue clear mails dead",
  },
  batches: {
    usage: "batches <queue>",
    description: "list the batches of a queue, with their counts",
    options: [
      new Option("--prefix <text>", "only the ids that start with this"),
      new Option("--unfinished", "only the batches that have not finished"),
      new Option("--limit <n>", "print at most this many batches").argParser(parseLimitFlag).default(100),
    ],
    details: `
A batch has finished when done, dead and removed add up to total. If added stays below total, its adder has stopped:
repeat the call of addBatch, or use balsa queue cancel --batch. The ids are not in alphabetical order.

A cancelled batch has cancelled=true. dead counts the items that first ended that way. If fewer are dead now, deadNow has
their number, unless the queue has more than 1000 dead items.`,
    example: "balsa queue batches rows --unfinished\nbalsa queue batches rows --json   (one line per batch)",
  },
  repeats: {
    usage: "repeats <queue>",
    description: "list the repeats of a queue, with their last and next tick",
    options: [
      new Option("--prefix <text>", "only the ids that start with this"),
      new Option("--limit <n>", "print at most this many repeats").argParser(parseLimitFlag).default(100),
    ],
    details: `
last is the last tick that added an item. next is the first tick that no worker has handled, so it lies in the past
while no worker runs. A value above 16 KiB is printed only with --json.`,
    example: "balsa queue repeats mails\nbalsa queue repeats mails --json   (one line per repeat)",
  },
  unrepeat: {
    usage: "unrepeat <queue> <id...>",
    description: "delete repeats, but not the items that they have added, and print how many",
    details: `
Exits 1 if any of the repeats did not exist. A program that calls repeat when it starts stores its repeat again.`,
    example: "balsa queue unrepeat mails digest",
  },
  pause: {
    usage: "pause <queue>",
    description: "stop all workers from taking items; running items finish",
    options: [
      new Option("--group <id>", "pause only this group"),
      new Option("--for <time>", "end the pause after this long, such as 30s").argParser(parseDurationFlag),
    ],
    details: `
A pause never shortens another one.`,
    example: "balsa queue pause mails\nbalsa queue pause calls --group acme --for 10m",
  },
  resume: {
    usage: "resume <queue>",
    description: "end the pause of a queue, or of one group",
    options: [new Option("--group <id>", "end this group's pause, and not the queue's")],
    example: "balsa queue resume mails\nbalsa queue resume calls --group acme",
  },
  pauses: {
    usage: "pauses <queue>",
    description: "list the paused groups of a queue, with the end of each pause",
    options: [new Option("--limit <n>", "print at most this many groups").argParser(parseLimitFlag).default(100)],
    example: "balsa queue pauses calls",
  },
  group: {
    usage: "group <queue> <id>",
    description: "print the limits and the pause of a group, or change its limits",
    options: [
      new Option("--concurrency <n>", "how many of its items may run at once").argParser(concurrencyOf),
      new Option("--rate <null>", "remove its rate").choices(["null"]).conflicts(["rateMax", "ratePer"]),
      new Option("--rate-max <n>", "how many of its items may start in a window").argParser(rateMaxOf),
      new Option("--rate-per <time>", "the length of that window, such as 1m").argParser(parseDurationFlag),
    ],
    details: `
A change needs --concurrency, and lasts until the group's next add sets its own limits. An idle group has no limits: a
change then exits 1, and so does printing the group, unless it is paused.`,
    example: "balsa queue group calls acme\nbalsa queue group calls acme --concurrency 10 --rate-max 100 --rate-per 1m",
  },
};

/** `run.code` receives the command's exit code. */
export function addQueueCommands(program: Command, run: Invocation): void {
  const queue = program.command("queue").description("work queues and their items");
  queue.addHelpText("after", queueHelp);
  for (const [name, spec] of Object.entries(commandSpecs)) {
    const command = addCommand(queue, { ...spec, options: [...(spec.options ?? []), jsonOption()] });
    command.action(async () => {
      const { runQueueCommand } = await import("./queue-command.ts");
      run.code = await runQueueCommand(name as QueueCommandName, command.args, command.opts());
    });
  }
}

function concurrencyOf(text: string): number {
  if (/^[1-9]\d*$/.test(text) && Number(text) <= groupConcurrencyMax) return Number(text);
  throw new InvalidArgumentError(`A group's concurrency is an integer from 1 to ${groupConcurrencyMax}.`);
}

function rateMaxOf(text: string): number {
  if (/^[1-9]\d*$/.test(text) && Number.isSafeInteger(Number(text))) return Number(text);
  throw new InvalidArgumentError("A rate's maximum is an integer from 1.");
}

function stateOf(text: string): string {
  if (states.includes(text)) return text;
  throw new InvalidArgumentError(`Allowed choices are ${states.join(", ")}. A delayed item is waiting.`);
}

function priorityOf(text: string): number {
  if (/^-?\d+$/.test(text) && Math.abs(Number(text)) <= priorityMax) return Number(text);
  throw new InvalidArgumentError(`A priority is an integer from -${priorityMax} to ${priorityMax}.`);
}
