/**
 * @module
 * Asks for confirmation before a command destroys much at once. A script proceeds, or needs `--yes`.
 */

import { execFileSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { createInterface } from "node:readline";
import type { Readable, Writable } from "node:stream";
import type { BalsaClient } from "../../client/balsa-client.ts";
import type { Flags } from "../args/resolve.ts";
import { printNotice } from "./open-client.ts";

/** Deleting more keys than this needs confirmation, because the prefix may be a typo. */
export const unconfirmedKeysMax = 100;
/** One page. Counting further would take as long as the deletion. */
const countedKeysMax = 1_000;

export interface Terminal {
  readonly input: Readable;
  readonly output: Writable;
}

/** For commands that fail without confirmation. Undefined without a terminal, and with `--yes`. */
export function terminalOf(flags: Flags): Terminal | undefined {
  const { stdin, stderr } = process;
  return flags["yes"] !== true && stdin.isTTY && stderr.isTTY ? { input: stdin, output: stderr } : undefined;
}

/**
 * For commands that proceed without confirmation in scripts. Also undefined in a script that was started from a
 * terminal.
 */
export function promptOf(flags: Flags): Terminal | undefined {
  const terminal = terminalOf(flags);
  return terminal !== undefined && wasTypedAtPrompt() ? terminal : undefined;
}

/** True for `y` or `yes`; false for anything else, at the end of the input, and once `signal` fires. */
export function confirm({ input, output }: Terminal, question: string, signal?: AbortSignal): Promise<boolean> {
  return new Promise((resolve) => {
    // The terminal itself edits the line, and turns Ctrl-C into a signal.
    const lines = createInterface({ input, output, terminal: false, signal });
    let hasReply = false;
    lines.once("close", () => {
      if (!hasReply) output.write("\n");
      resolve(false);
    });
    lines.question(`${question} [y/N] `, (reply) => {
      hasReply = true;
      resolve(/^\s*y(es)?\s*$/i.test(reply));
      lines.close();
    });
  });
}

/** Asks before deleting the entire store, or more than `unconfirmedKeysMax` keys. Returns false if declined. */
export async function confirmDelete(client: BalsaClient, prefix: string, flags: Flags): Promise<boolean> {
  if (promptOf(flags) === undefined)
    return prefix !== "" || (await confirmEveryKey("the empty prefix deletes the whole store", flags));
  const { items, cursor } = await client.keysPage({ prefix }, { limit: countedKeysMax });
  if (items.length === 0 || (prefix !== "" && items.length <= unconfirmedKeysMax)) return true;
  const count = `${cursor === undefined ? "" : "more than "}${items.length} ${items.length === 1 ? "key" : "keys"}`;
  const what = prefix === "" ? `the whole store: ${count}` : `${count} that begin with ${JSON.stringify(prefix)}`;
  return await confirmAtPrompt(`This deletes ${what}. Go on?`, flags);
}

/** For the empty prefix, which may be an unset variable. Asks at a prompt. A script needs `--yes`, even on a terminal. */
export async function confirmEveryKey(effect: string, flags: Flags): Promise<boolean> {
  if (flags["yes"] === true) return true;
  if (promptOf(flags) !== undefined) return await confirmAtPrompt(`balsa: ${effect}. Go on?`, flags);
  printNotice(`${effect}; nothing was changed: use --yes to confirm`);
  return false;
}

/** Asks the question at a prompt, and returns true in a script. Returns false if declined. */
export async function confirmAtPrompt(question: string, flags: Flags): Promise<boolean> {
  const terminal = promptOf(flags);
  return terminal === undefined || reportIfDeclined(await confirm(terminal, question));
}

/** Reports a declined question on stderr, and returns `confirmed`. */
export function reportIfDeclined(confirmed: boolean): boolean {
  if (!confirmed) process.stderr.write("balsa: nothing was changed (--yes goes on without this question)\n");
  return confirmed;
}

/** Whether an operation of a transaction, as `POST /txn` takes it, deletes every key. */
export function deletesEverything(transaction: unknown): boolean {
  if (typeof transaction !== "object" || transaction === null) return false;
  return Object.entries(transaction).some(([name, value]: [string, unknown]) => {
    if (name !== "delete" || typeof value !== "object" || value === null) return deletesEverything(value);
    const bounds = Object.entries(value);
    return (
      bounds.length > 0 && bounds.every(([field, bound]) => /^(prefix|start)(Base64)?$/.test(field) && bound === "")
    );
  });
}

/** Scripts must pass --yes, because the data loss is irreversible. */
export async function confirmLoss(flags: Flags, question = "Go on?", signal?: AbortSignal): Promise<boolean> {
  if (flags["yes"] === true) return true;
  const terminal = terminalOf(flags);
  if (terminal !== undefined) return reportIfDeclined(await confirm(terminal, question, signal));
  printNotice("nothing was changed: use --yes to confirm");
  return false;
}

interface ProcessInfo {
  readonly pid: number;
  readonly parentPid: number;
  readonly commandLine: string;
}

/**
 * Distinguishes a command that was typed at a shell prompt from one that a script runs on the same terminal.
 *
 * An interactive shell makes each typed command the leader of a new process group. The commands of a script stay in the
 * script's group.
 * True if `balsa …` or `npx balsa …` was typed.
 *
 * Windows has no process groups. There, every command counts as typed, except in a script of package.json.
 */
export function wasTypedAtPrompt(
  platform: NodeJS.Platform = process.platform,
  env: NodeJS.ProcessEnv = process.env,
): boolean {
  if (platform === "win32") return (env["npm_lifecycle_event"] ?? "npx") === "npx";
  if (leadsGroup(process.pid)) return true;
  if (env["npm_command"] !== "exec") return false;
  // npx runs the command through `sh -c`. Some shells replace themselves with it, others stay its parent.
  const parent = processInfo(process.ppid);
  const isShell = parent !== undefined && /^\S*sh -c ["']?balsa\b/.test(parent.commandLine);
  const launcher = isShell ? processInfo(parent.parentPid) : parent;
  return launcher !== undefined && /^npm exec\b/.test(launcher.commandLine) && leadsGroup(launcher.pid);
}

/** A group has the id of its leader. Signal 0 only tests whether the group exists. */
function leadsGroup(pid: number): boolean {
  try {
    // -1 would mean all processes. Process 1 of a container always leads its group.
    return pid === 1 || process.kill(-pid, 0);
  } catch {
    return false;
  }
}

/** Undefined if the process cannot be inspected. */
function processInfo(pid: number): ProcessInfo | undefined {
  try {
    if (process.platform === "linux") {
      const parentPid = Number(/^PPid:\s*(\d+)/m.exec(readFileSync(`/proc/${pid}/status`, "utf8"))?.[1]);
      return { pid, parentPid, commandLine: readFileSync(`/proc/${pid}/cmdline`, "utf8").replaceAll("\0", " ") };
    }
    const line = execFileSync("ps", ["-o", "ppid=", "-o", "command=", "-p", String(pid)], { stdio: "pipe" });
    const [parentPid, ...words] = line.toString().trim().split(/\s+/);
    return { pid, parentPid: Number(parentPid), commandLine: words.join(" ") };
  } catch {
    return undefined;
  }
}
