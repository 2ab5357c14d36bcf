/**
 * @module
 * `balsa watch`: prints the changes of a range, or runs a command for each.
 */

import { isUtf8 } from "node:buffer";
import { joinSignals } from "../../base/async/abort.ts";
import { sleep } from "../../base/async/timer.ts";
import { textOf } from "../../base/bytes.ts";
import type { Change } from "../../client/api/change.ts";
import { type Flags, UsageError } from "../args/resolve.ts";
import { adviceOnKey, adviceOnPattern } from "../io/advice.ts";
import { untilStopped } from "../io/full-pipes.ts";
import {
  clientVariables,
  keyOf,
  outputOf,
  printNotice,
  selectedRange,
  textFlag,
  withLongRunningClient,
} from "../io/open-client.ts";
import { ChangePrinter, changeJson } from "../io/print-items.ts";
import { reportOutages, reportUnservedWatch } from "../io/reachability.ts";
import { Foreground } from "./foreground.ts";

const retryPauseMsMin = 1_000;
const retryPauseMsMax = 60_000;

/** Returns 0 after Ctrl-C. With `--on-failure stop`, returns the exit code of a failed command. */
export async function runWatchCommand(
  key: string | undefined,
  command: readonly string[],
  flags: Flags,
): Promise<number> {
  const named = key === undefined ? undefined : { key: keyOf([key]) };
  const range = selectedRange(flags["prefix"] === true ? { prefix: key ?? "" } : named, flags);
  if (range === undefined)
    throw new UsageError('a key is required, or --start or --end; balsa watch "" --prefix watches all');
  if (command.length > 0) requireUsable(flags);
  if (key !== undefined) printNotice(flags["prefix"] === true ? adviceOnPattern(key) : adviceOnKey(key));
  const foreground = new Foreground();
  const signal = foreground.interrupted;
  return await withLongRunningClient(flags, async (client) => {
    const since = sinceIn(flags);
    const ended = new AbortController();
    const reporting = joinSignals([signal, ended.signal]).signal;
    const onConnection = reportUnservedWatch(printNotice, reporting);
    const changes = client.watch(range, { since, previous: flags["prev"] === true, signal, onConnection });
    void reportOutages(client, reporting);
    const printer = new ChangePrinter(outputOf(flags));
    const runner = command.length === 0 ? undefined : new ChangeRunner(command, flags, foreground);
    try {
      for await (const change of changes) {
        const code = await (runner?.run(change) ??
          untilStopped(printer.print(change)).then((read) => (read ? undefined : 0)));
        if (code !== undefined) return code;
      }
    } catch (cause) {
      if (!signal.aborted) throw cause;
    } finally {
      ended.abort();
    }
    return 0;
  });
}

function requireUsable(flags: Flags): void {
  if (outputOf(flags) === "table") throw new UsageError("-o table cannot be used with a command");
  if (flags["prev"] === true && outputOf(flags) !== "json") {
    throw new UsageError("--prev with a command needs -o json, which gives the whole change on stdin");
  }
}

function sinceIn(flags: Flags): string | number | undefined {
  const since = flags["since"];
  return typeof since === "string" || typeof since === "number" ? since : undefined;
}

/** Runs the command for each change in turn. The watch waits meanwhile, and loses no changes. */
class ChangeRunner {
  readonly #command: readonly string[];
  readonly #flags: Flags;
  readonly #foreground: Foreground;
  /** The id of the last handled change, or the initial `--since`. */
  #lastHandledId: string | undefined;

  constructor(command: readonly string[], flags: Flags, foreground: Foreground) {
    this.#command = command;
    this.#flags = flags;
    this.#foreground = foreground;
    this.#lastHandledId = sinceIn(flags)?.toString();
  }

  /** Returns undefined to continue, or the code with which to exit. */
  async run(change: Change): Promise<number | undefined> {
    const { interrupted } = this.#foreground;
    const onFailure = textFlag(this.#flags, "onFailure") ?? "stop";
    for (let pauseMs = retryPauseMsMin; ; pauseMs = Math.min(2 * pauseMs, retryPauseMsMax)) {
      const code = await this.#foreground.run(this.#command, this.#inputOf(change));
      if (code === 0 || (onFailure === "continue" && !interrupted.aborted)) {
        if (code !== 0) printFailure(change, code, "continuing with the next change");
        this.#lastHandledId = change.id;
        return interrupted.aborted ? 0 : undefined;
      }
      const resume = `--since ${this.#lastHandledId ?? change.revision - 1} begins with this change`;
      if (onFailure === "retry" && !interrupted.aborted) {
        printFailure(change, code, `running it again in ${pauseMs / 1_000} s`);
        await sleep(pauseMs, interrupted);
        if (!interrupted.aborted) continue;
      }
      printFailure(change, code, resume);
      // Without a stop signal, this is a failure, after which a service manager has to restart the watch.
      if (interrupted.aborted) this.#foreground.raiseSignalOf(code);
      return code;
    }
  }

  #inputOf(change: Change): { readonly env: Record<string, string>; readonly stdin: Uint8Array } {
    const { key, kind, revision, id } = change;
    const value = change.kind === "put" ? change.item.value : new Uint8Array();
    const json = outputOf(this.#flags) === "json";
    return {
      env: {
        ...clientVariables(this.#flags),
        BALSA_WATCH_KIND: kind,
        // A variable can hold only text without NUL. The base64 form is always set.
        BALSA_WATCH_KEY: isUtf8(key) && !key.includes(0) ? textOf(key) : "",
        BALSA_WATCH_KEY_BASE64: key.toBase64(),
        BALSA_WATCH_REVISION: String(revision),
        BALSA_WATCH_ID: id,
      },
      stdin: json ? Buffer.from(`${JSON.stringify(changeJson(change))}\n`) : value,
    };
  }
}

function printFailure({ revision }: Change, code: number, next: string): void {
  process.stderr.write(
    `balsa: the command ended with exit code ${code} for the change of revision ${revision}; ${next}\n`,
  );
}
