/**
 * @module
 * Shared code of the commands that talk to a running cluster.
 */

import { constants } from "node:os";
import { BalsaError } from "../../base/errors/balsa-error.ts";
import { TokenFile } from "../../base/tls/token-file.ts";
import { BalsaClient } from "../../client/balsa-client.ts";
import { timeoutMsMax } from "../../client/call/caller.ts";
import type { KeyRange, ReadLevel } from "../../client/call/range.ts";
import { withoutCall } from "../../client/support/call-error.ts";
import { NodeTransport } from "../../client/transport/node-transport.ts";
import { type LocalEndpoint, makeLocalClient } from "../../cluster/host/local-access.ts";
import { onStopSignal } from "../../cluster/launch/stop-signal.ts";
import { readSettings } from "../args/config-file.ts";
import { claimStdin, isStream } from "../args/file-name.ts";
import { type Flags, flagAttribute, UsageError } from "../args/resolve.ts";
import { rejectBesideSecret, secretOf } from "../args/secret-flags.ts";
import { variableOf } from "../args/setting.ts";
import { clientSettings } from "../args/settings.ts";
import { secretVariable, tokenVariable } from "../args/variables.ts";
import { adviceOn } from "./advice.ts";
import { findAloneNode } from "./alone-node.ts";
import { tlsOf, tokenOf } from "./client-access.ts";
import { OwnerTransport } from "./owner-transport.ts";
import type { OutputFormat } from "./print.ts";
import { type ProgressText, withProgressText } from "./progress.ts";
import { safeText } from "./terminal.ts";

/**
 * Runs `work` with a client, and returns its exit code. After a BalsaError, prints the error (with its outcome if
 * `writes`) and returns 1. Throws a UsageError for invalid usage.
 */
export async function withClient(
  flags: Flags,
  writes: boolean,
  work: (client: BalsaClient, progress: ProgressText) => Promise<number>,
  localEndpoint?: LocalEndpoint,
): Promise<number> {
  const client = await openClient(flags, 2, localEndpoint);
  const waiting = `waiting for a response from ${client.endpoints.map(({ host }) => host).join(", ")}`;
  return await withProgressText(waiting, (progress) =>
    runAndClose(flags, client, writes, () => work(client, progress)),
  );
}

/** For commands that run until interrupted. Each call tries the endpoints until its timeout. */
export async function withLongRunningClient(
  flags: Flags,
  work: (client: BalsaClient) => Promise<number>,
): Promise<number> {
  return await runAndClose(flags, await openClient(flags, Number.POSITIVE_INFINITY), false, work);
}

/** Like `withClient`, for a client that is open already. */
export async function runAndClose(
  flags: Flags,
  client: BalsaClient,
  writes: boolean,
  work: (client: BalsaClient) => Promise<number>,
): Promise<number> {
  try {
    return await work(client);
  } catch (cause) {
    if (!(cause instanceof BalsaError)) throw cause;
    printError(cause, writes);
    printNotice(adviceOn(cause, client.endpoints, flags));
    return 1;
  } finally {
    client.close();
  }
}

/**
 * `roundsMax` limits a call's passes over the endpoints, so an interactive command fails quickly if none responds.
 * Once a node has served one call, later calls are retried for their whole time.
 * `localEndpoint` is a node on this machine that replaces the endpoints.
 */
export async function openClient(flags: Flags, roundsMax = 2, localEndpoint?: LocalEndpoint): Promise<BalsaClient> {
  const settings = readSettings(clientSettings, flags);
  const endpoints = settings.list("endpoints");
  const timeoutMs = settings.count("timeout-ms");
  if (timeoutMs < 1 || timeoutMs > timeoutMsMax) {
    throw new UsageError(`--timeout-ms: ${timeoutMs} is not between 1 and ${timeoutMsMax}`);
  }
  if (localEndpoint !== undefined)
    return makeLocalClient({ endpoints: [localEndpoint.url], token: localEndpoint.token, timeoutMs, roundsMax });
  const secret = secretOf(flags, settings);
  if (secret !== undefined) rejectBesideSecret(settings, ["tls-ca", "tls-cert", "tls-key"]);
  const tls = await tlsOf(settings);
  const { token, path } = tokenOf(flags, settings);
  const isGiven = settings.isListGiven("endpoints");
  const alone = isGiven ? undefined : await findAloneNode(".", process.env, endpoints);
  if (alone !== undefined) printNotice(`using the node of ${alone.directory} at ${alone.url}`);
  const isAnonymous = [secret, tls, token].every((credential) => credential === undefined);
  if (alone !== undefined && isAnonymous) return alone.connect({ timeoutMs, roundsMax });
  const peers = isGiven || alone !== undefined ? undefined : await searchPeers(endpoints);
  const network = new NodeTransport({}, { ...tls, secret });
  const transport = alone?.restrict(network) ?? (isAnonymous ? new OwnerTransport(network) : network);
  const options = {
    endpoints: alone === undefined ? (peers ?? endpoints) : [alone.url],
    tls,
    secret,
    token,
    timeoutMs,
    roundsMax,
  };
  const tokenSource = TokenFile.of(path, token);
  try {
    return new BalsaClient(options, transport, { tokenSource, liftsRoundsMax: true });
  } catch (cause) {
    throw cause instanceof RangeError ? new UsageError(cause.message) : cause;
  }
}

async function searchPeers(defaults: readonly string[]): Promise<readonly string[] | undefined> {
  const { findLocalPeers } = await import("./local-peers.ts");
  const peers = await withProgressText("looking for this machine in BALSA_PEER", () =>
    findLocalPeers(process.env, defaults),
  );
  if (peers !== undefined) printNotice(`using ${peers.join(", ")} from BALSA_PEER`);
  return peers;
}

/** The environment for a child command, so that `balsa` in it uses the same cluster and credentials. */
export function clientVariables(flags: Flags): Readonly<Record<string, string>> {
  const settings = readSettings(clientSettings, flags);
  const variables = settings.entries().flatMap(([name, value]) => {
    const isFromFlag = flags[flagAttribute({ name })] !== undefined && name !== "timeout-ms";
    return isFromFlag ? [[variableOf({ name }), String(value)]] : [];
  });
  const environment: Record<string, string> = Object.fromEntries(variables);
  const files = [
    { name: "token-file", variable: tokenVariable, read: () => tokenOf(flags, settings).token },
    { name: "secret-file", variable: secretVariable, read: () => secretOf(flags, settings)?.join() },
  ];
  for (const { name, variable, read } of files) {
    const path = settings.text(name);
    if (path !== undefined && isStream(path)) {
      // A stream is already consumed, so the child gets its content.
      delete environment[variableOf({ name })];
      environment[variable] = read() ?? "";
    }
    // The flag takes precedence over a value in the environment.
    else if (flags[flagAttribute({ name })] !== undefined) environment[variable] = "";
  }
  return environment;
}

export function outputOf(flags: Flags): OutputFormat {
  const output = flags["output"];
  return output === "table" || output === "json" ? output : "simple";
}

/** Like `outputOf`, but a terminal gets a table by default. */
export function listingOutputOf(flags: Flags): OutputFormat {
  return flags["output"] === undefined && process.stdout.isTTY ? "table" : outputOf(flags);
}

export function printError(error: BalsaError, writes: boolean): void {
  const outcome = writes ? ` (outcome: ${error.outcome})` : "";
  printNotice(`${error.code}: ${withoutCall(error)}${outcome}`);
}

/** Writes a line to stderr. Does nothing for undefined. */
export function printNotice(line: string | undefined): void {
  if (line !== undefined) process.stderr.write(safeText(process.stderr, `balsa: ${line}\n`));
}

export function textFlag(flags: Flags, name: string): string | undefined {
  const value = flags[name];
  return typeof value === "string" ? value : undefined;
}

export function listFlag(flags: Flags, name: string): readonly string[] {
  const value = flags[name];
  return Array.isArray(value) ? value.map(String) : [];
}

export function numberFlag(flags: Flags, name: string): number | undefined {
  const value = flags[name];
  return typeof value === "number" ? value : undefined;
}

/** Aborts on Ctrl-C or SIGTERM. A second signal exits the process at once, as if it were not caught. */
export function untilInterrupted(): AbortSignal {
  const cancellation = new AbortController();
  onStopSignal({
    stop: (signal) => cancellation.abort(signal),
    stopAtOnce: (signal) => process.exit(128 + constants.signals[signal]),
  });
  return cancellation.signal;
}

/** Reads stdin to its end. Hides the progress text meanwhile, because the user may be typing. */
export async function readStdin(what: string, progress: ProgressText): Promise<Uint8Array> {
  claimStdin(what);
  const { text } = progress;
  progress.text = "";
  if (process.stdin.isTTY) process.stderr.write(`balsa: reading ${what} from stdin until its end (Ctrl-D)\n`);
  const chunks: Uint8Array[] = [];
  for await (const chunk of process.stdin as AsyncIterable<Uint8Array>) chunks.push(chunk);
  progress.text = text;
  return Buffer.concat(chunks);
}

export function levelOf(flags: Flags): ReadLevel {
  const level = textFlag(flags, "level");
  return level === "lease" || level === "stale" ? level : "linearizable";
}

export function keyOf(args: readonly string[]): string {
  const key = args[0];
  if (key === undefined || key === "") throw new UsageError("a key is at least one byte long");
  return key;
}

/** Returns the argument's range, else that of `--start` and `--end`. Undefined if neither is given. */
export function selectedRange<R>(named: R | undefined, flags: Flags): R | KeyRange | undefined {
  const start = textFlag(flags, "start");
  const end = textFlag(flags, "end");
  if (named === undefined) {
    if (start !== undefined) return { start, end };
    return end === undefined ? undefined : { end };
  }
  if (start === undefined && end === undefined) return named;
  throw new UsageError("--start and --end cannot be used with a key or a prefix");
}
