/**
 * @module
 * What all commands have in common that ask a running cluster.
 */

import { constants } from "node:os";
import { BalsaError } from "../../../base/errors/balsa-error.ts";
import { TokenFile } from "../../../base/tls/token-file.ts";
import { BalsaClient } from "../../../client/balsa-client.ts";
import { timeoutMsMax } from "../../../client/call/caller.ts";
import type { KeyRange, ReadLevel } from "../../../client/call/range.ts";
import { withoutCall } from "../../../client/support/refusal.ts";
import { NodeTransport } from "../../../client/transport/node-transport.ts";
import type { Transport } from "../../../client/transport/transport.ts";
import { type LocalDoor, makeOwnClient } from "../../../cluster/host/local-access.ts";
import { withProgress } from "../../../cluster/launch/progress.ts";
import { onStopSignal } from "../../../cluster/launch/stop-signal.ts";
import { readSettings } from "../args/config-file.ts";
import { isStream } from "../args/file-name.ts";
import { type Flags, flagAttribute, UsageError } from "../args/resolve.ts";
import { variableOf } from "../args/setting.ts";
import { clientSettings, tokenVariable } from "../args/settings.ts";
import { adviceOn } from "./advice.ts";
import { tlsOf, tokenOf } from "./client-access.ts";
import type { OutputFormat } from "./print.ts";

/**
 * Gives the exit code of what is done with a client: its own, or 1 after a BalsaError, which is explained on stderr; of a
 * write with its outcome. Throws a UsageError for wrong usage.
 */
export async function withClient(
  flags: Flags,
  writes: boolean,
  work: (client: BalsaClient, progress: Progress) => Promise<number>,
  door?: LocalDoor,
): Promise<number> {
  const client = await openClient(flags, 2, door);
  const waiting = `waiting for an answer of ${client.endpoints.map(({ host }) => host).join(", ")}`;
  const progress = { text: waiting };
  return await withProgress(
    () => progress.text,
    () => use(flags, client, writes, () => work(client, progress)),
  );
}

/** What a terminal shows while the command takes long; nothing when it is empty. */
export interface Progress {
  text: string;
}

/** For commands that run until somebody ends them: a call looks for a node for its whole time. */
export async function withLastingClient(flags: Flags, work: (client: BalsaClient) => Promise<number>): Promise<number> {
  return await use(flags, await openClient(flags, Number.POSITIVE_INFINITY), false, work);
}

async function use(
  flags: Flags,
  client: BalsaClient,
  writes: boolean,
  work: (client: BalsaClient) => Promise<number>,
): Promise<number> {
  try {
    return await work(client);
  } catch (cause) {
    if (!(cause instanceof BalsaError)) throw cause;
    complain(cause, writes);
    advise(cause, client, flags);
    return 1;
  } finally {
    client.close();
  }
}

/**
 * `roundsMax`: how often a call goes through all endpoints. Whoever typed a command wants to know soon that none answers.
 * `door`: a node on this machine that is asked in place of the endpoints.
 */
export async function openClient(flags: Flags, roundsMax = 2, door?: LocalDoor): Promise<BalsaClient> {
  const settings = readSettings(clientSettings, flags);
  const [endpoints, timeoutMs] = [settings.list("endpoints"), settings.count("timeout-ms")];
  if (timeoutMs < 1 || timeoutMs > timeoutMsMax) {
    throw new UsageError(`--timeout-ms: ${timeoutMs} is not between 1 and ${timeoutMsMax}`);
  }
  if (door !== undefined) return makeOwnClient({ endpoints: [door.url], token: door.token, timeoutMs, roundsMax });
  const tls = await tlsOf(settings);
  const { token, path } = tokenOf(flags, settings);
  const transport: Transport = new NodeTransport({}, tls);
  transport.tokenSource = TokenFile.of(path, token);
  try {
    return new BalsaClient({ endpoints, tls, token, timeoutMs, roundsMax }, transport);
  } catch (cause) {
    throw cause instanceof RangeError ? new UsageError(cause.message) : cause;
  }
}

/** For a command that is run: `balsa` in it asks the same cluster, and says the same of who it is. */
export function clientVariables(flags: Flags): Readonly<Record<string, string>> {
  const settings = readSettings(clientSettings, flags);
  const variables = settings.chosen().flatMap(([name, value]) => {
    const isTyped = flags[flagAttribute({ name })] !== undefined && name !== "timeout-ms";
    return isTyped ? [[variableOf({ name }), String(value)]] : [];
  });
  const tokenFile = settings.text("token-file");
  // A stream is used up, so the command gets the token itself.
  if (tokenFile !== undefined && isStream(tokenFile)) {
    const others = variables.filter(([name]) => name !== variableOf({ name: "token-file" }));
    return { ...Object.fromEntries(others), [tokenVariable]: tokenOf(flags, settings).token ?? "" };
  }
  // The file that was typed comes before a token in the environment.
  return { ...Object.fromEntries(variables), ...(flags["tokenFile"] === undefined ? {} : { [tokenVariable]: "" }) };
}

export function outputOf(flags: Flags): OutputFormat {
  const output = flags["output"];
  return output === "table" || output === "json" ? output : "simple";
}

export function complain(error: BalsaError, writes: boolean): 1 {
  const outcome = writes ? ` (outcome: ${error.outcome})` : "";
  process.stderr.write(`balsa: ${error.code}: ${withoutCall(error)}${outcome}\n`);
  return 1;
}

/** Says, after the error, what may be wrong with the endpoints. */
export function advise(error: BalsaError, client: BalsaClient, flags: Flags): void {
  tell(adviceOn(error, client.endpoints, flags));
}

/** A line on stderr, unless there is nothing to say. */
export function tell(line: string | undefined): void {
  if (line !== undefined) process.stderr.write(`balsa: ${line}\n`);
}

export function textFlag(flags: Flags, name: string): string | undefined {
  const value = flags[name];
  return typeof value === "string" ? value : undefined;
}

export function numberFlag(flags: Flags, name: string): number | undefined {
  const value = flags[name];
  return typeof value === "number" ? value : undefined;
}

/** Fires at Ctrl-C or SIGTERM. A later one ends the process at once, as if it had not been caught. */
export function untilInterrupted(): AbortSignal {
  const ending = new AbortController();
  onStopSignal({
    stop: (signal) => ending.abort(signal),
    stopAtOnce: (signal) => process.exit(128 + constants.signals[signal]),
  });
  return ending.signal;
}

/** Whole, to its end. Whoever types it sees no progress. */
export async function readStdin(what: string, progress: Progress): Promise<Uint8Array> {
  const { text } = progress;
  progress.text = "";
  if (process.stdin.isTTY) process.stderr.write(`balsa: reading ${what} from stdin until its end (Ctrl-D)\n`);
  const chunks: Uint8Array[] = [];
  for await (const chunk of process.stdin as AsyncIterable<Uint8Array>) chunks.push(chunk);
  progress.text = text;
  return Buffer.concat(chunks);
}

export function levelOf(flags: Flags): ReadLevel {
  const given = textFlag(flags, "level");
  return given === "lease" || given === "stale" ? given : "linearizable";
}

export function keyOf(args: readonly string[]): string {
  const key = args[0];
  if (key === undefined || key === "") throw new UsageError("a key is at least one byte long");
  return key;
}

/** What is named by an argument, or else by `--start` and `--end`; undefined when neither is there. */
export function rangeOf<R>(named: R | undefined, flags: Flags): R | KeyRange | undefined {
  const [start, end] = [textFlag(flags, "start"), textFlag(flags, "end")];
  if (named === undefined) {
    if (start !== undefined) return { start, end };
    return end === undefined ? undefined : { end };
  }
  if (start === undefined && end === undefined) return named;
  throw new UsageError("--start and --end cannot be used with a key or a prefix");
}
