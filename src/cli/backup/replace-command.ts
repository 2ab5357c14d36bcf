/**
 * @module
 * `--replace`: makes a running cluster's keys equal to a backup's.
 *
 * It saves the present state as the safety backup, and then compares the two files twice: once for the plan, and once
 * to write. So no list of keys is kept in memory, and the safety backup has every value that is overwritten or deleted.
 */

import { randomBytes } from "node:crypto";
import { rm } from "node:fs/promises";
import { join } from "node:path";
import { isDeepStrictEqual } from "node:util";
import { BalsaError, StorageError } from "../../base/errors/balsa-error.ts";
import { reservedPrefix } from "../../base/recipe-keys.ts";
import type { BalsaClient } from "../../client/balsa-client.ts";
import { saveBackup } from "../../cluster/backup/save-backup.ts";
import { withProgress } from "../../cluster/launch/progress.ts";
import { BackupFile, BackupFormatError } from "../../storage/backup/backup-file.ts";
import { type BackupInput, nameOfBackup } from "../../storage/backup/source.ts";
import { type Flags, UsageError } from "../args/resolve.ts";
import { confirm, reportIfDeclined, terminalOf } from "../io/confirm.ts";
import { listFlag, openClient, outputOf, printNotice, runAndClose, untilInterrupted } from "../io/open-client.ts";
import { printJson } from "../io/print.ts";
import { BufferedChangePrinter } from "../io/print-change.ts";
import { writeStdoutOrFail } from "../io/stdout.ts";
import { safeText } from "../io/terminal.ts";
import { formatSize, printFields } from "./backup-print.ts";
import {
  backupInputOf,
  isWritable,
  type OpenBackup,
  openBackup,
  temporaryCopyOf,
  writableDirectory,
} from "./backup-stream.ts";
import { BackupComparison, type ComparedTtls, type ComparisonOptions, type ComparisonScope } from "./comparison.ts";
import { adviceOf, urlOf } from "./replace-advice.ts";
import { countChanges, planText, type ReplacePlan, readReplacePlan } from "./replace-plan.ts";
import { ReplaceWriter } from "./replace-writer.ts";

export interface ReplaceRequest extends ComparisonScope {
  readonly into: string;
  readonly flags: Flags;
}

/** Throws a UsageError. */
export function replaceRequestOf(into: string, flags: Flags): ReplaceRequest {
  if (into === "") throw new UsageError("--into is empty: give the URL of a node of the cluster to change");
  const only = listFlag(flags, "only");
  // An unset variable in a script must not select every key.
  if (only.includes("")) throw new UsageError("--only is empty: leave it out to restore all keys");
  if (only.some((prefix) => prefix.startsWith(reservedPrefix)))
    throw new UsageError(
      `--only: the keys under ${reservedPrefix} hold locks, queues and schedules, and are never replaced`,
    );
  return { into, flags, only, withExpiring: flags["withExpiring"] === true };
}

/** Returns the exit code. `time` is shown in place of the time in the backup's header. Throws the errors of files. */
export async function replaceFrom(file: string, request: ReplaceRequest, time?: string): Promise<number> {
  const flags = { ...request.flags, endpoints: [request.into] };
  const input = backupInputOf(file);
  // A long run has to outlast an election or a brief overload, so each call tries until its timeout.
  const client = await openClient(flags, Number.POSITIVE_INFINITY);
  return await runAndClose(flags, client, false, async () => {
    await using backup = await fetchBackup(input);
    return await new Replacement({ ...request, client, file, time, backup, signal: untilInterrupted() }).run();
  });
}

/** The file stays open, since its cluster may prune it. */
async function fetchBackup(input: BackupInput): Promise<OpenBackup> {
  if (typeof input === "string") return await openBackup(input);
  return await withSize(`reading ${input.name}`, (onBytes) => temporaryCopyOf(input, onBytes));
}

function withSize<Result>(what: string, work: (onBytes: (bytes: number) => void) => Promise<Result>): Promise<Result> {
  let size = 0;
  const onBytes = (bytes: number): void => {
    size = bytes;
  };
  return withProgress(
    () => `${what}: ${formatSize(size)}`,
    () => work(onBytes),
  );
}

interface ReplacementConfig extends ReplaceRequest, Omit<ComparisonOptions, "present"> {
  readonly client: BalsaClient;
  /** The backup as the user has named it. */
  readonly file: string;
  readonly time: string | undefined;
}

class Replacement {
  readonly #config: ReplacementConfig;
  readonly #isJson: boolean;
  /** Whether the reader may close the pipe: the list of a dry run can be long. */
  readonly #mayClose: boolean;
  /** What `-o json` prints at the end, even after a failure. Undefined until there is a plan. */
  #report: object | undefined;
  #hasStartedWriting = false;
  #ttls: ComparedTtls | undefined;
  /** When the first bytes of the safety backup arrived, by `performance.now()`. */
  #presentAtMs: number | undefined;

  constructor(config: ReplacementConfig) {
    this.#config = config;
    this.#isJson = outputOf(config.flags) === "json";
    this.#mayClose = config.flags["dryRun"] === true && config.flags["values"] === true;
  }

  async run(): Promise<number> {
    const { flags, backup, signal } = this.#config;
    const mayWrite = flags["dryRun"] !== true && (flags["yes"] === true || terminalOf(flags) !== undefined);
    try {
      // A wrong file fails before the cluster does any work.
      await (await BackupFile.open(backup)).close();
      return await (mayWrite ? this.#replace() : this.#preview());
    } catch (cause) {
      if (!this.#hasStartedWriting) printNotice(`${signal.aborted ? "interrupted: " : ""}nothing was changed`);
      if (signal.aborted) return 1;
      throw cause;
    } finally {
      if (this.#isJson && this.#report !== undefined) printJson(this.#report);
    }
  }

  /** Leaves no file. */
  async #preview(): Promise<number> {
    const { client, flags, signal } = this.#config;
    await using present = await withSize("reading the present state", async (onBytes) => {
      const chunks = await client.snapshot({ signal });
      return await temporaryCopyOf({ name: "the present state", read: () => chunks }, onBytes);
    });
    const plan = await this.#plan(present);
    if (flags["dryRun"] === true || countChanges(plan.total) === 0) return 0;
    printNotice("nothing was changed: use --yes to confirm");
    return 1;
  }

  async #replace(): Promise<number> {
    const safetyBackup = await this.#saveSafetyBackup();
    try {
      const { client, signal } = this.#config;
      const compare = (): Promise<BackupComparison> => this.#compareAgain(plan, safetyBackup);
      const presentAtMs = this.#presentAtMs ?? performance.now();
      const ageMs = (): number => performance.now() - presentAtMs;
      const writer = new ReplaceWriter(client, { compare, ageMs, signal, notify: printNotice });
      const plan = await this.#plan(safetyBackup);
      if (countChanges(plan.total) === 0) return 0;
      return (await this.#confirm(plan)) ? await this.#write(writer, plan, safetyBackup) : 1;
    } finally {
      if (!this.#hasStartedWriting) await rm(safetyBackup, { force: true });
    }
  }

  /** Returns its path. No schedule of backups takes this name for one of its own, so none prunes it. */
  async #saveSafetyBackup(): Promise<string> {
    const { client, signal } = this.#config;
    const time = new Date().toISOString().replaceAll(/[-:]|\.\d+/g, "");
    const directory = writableDirectory(process.cwd());
    const path = join(directory, `before-restore-${time}-${randomBytes(4).toString("hex")}.balsa`);
    try {
      await withSize("saving the present state", (onBytes) =>
        saveBackup(
          path,
          () => client.snapshot({ signal }),
          (bytes) => {
            if (bytes > 0) this.#presentAtMs ??= performance.now();
            onBytes(bytes);
          },
        ),
      );
    } catch (cause) {
      if (!(cause instanceof StorageError)) throw cause;
      const needed = isWritable(directory) ? "with space for it" : "that you can write to";
      const advice = `The present state has to be saved first: run this command in a directory ${needed}`;
      throw new StorageError(`${cause.message}. ${advice}`, { cause });
    }
    return path;
  }

  /** Makes the plan, and prints it. */
  async #plan(present: BackupInput): Promise<ReplacePlan> {
    const { client, backup, only, withExpiring } = this.#config;
    await using comparison = await withProgress(
      () => "reading the leases",
      () => BackupComparison.open({ ...this.#config, present }),
    );
    this.#ttls = comparison.ttls;
    const plan = await withProgress(
      () => `comparing the keys: ${comparison.percent} %`,
      () => (this.#config.flags["values"] === true ? this.#listChanges(comparison) : readReplacePlan(comparison)),
    );
    const subject = { file: nameOfBackup(backup), time: this.#config.time ?? plan.backup.time };
    this.#report = { ...subject, plan };
    await this.#print(planText(plan, { ...subject, url: urlOf(client.endpoints), only, withExpiring }));
    return plan;
  }

  /** Makes the plan, and meanwhile prints each change with both values. Throws if stdout fails. */
  async #listChanges(comparison: BackupComparison): Promise<ReplacePlan> {
    const { flags, signal } = this.#config;
    const printer = new BufferedChangePrinter({
      output: outputOf(flags),
      withValues: true,
      isPreview: this.#mayClose,
      signal,
    });
    const plan = await readReplacePlan(comparison, (change) => printer.print(change));
    await printer.flush();
    if (!this.#isJson && countChanges(plan.total) > 0) await this.#print("\n");
    return plan;
  }

  async #confirm({ total }: ReplacePlan): Promise<boolean> {
    const { client, flags, signal } = this.#config;
    const terminal = terminalOf(flags);
    if (terminal === undefined) return flags["yes"] === true;
    const changes = `Create ${total.create}, update ${total.update} and delete ${total.delete} keys`;
    return reportIfDeclined(await confirm(terminal, `${changes} at ${urlOf(client.endpoints)}?`, signal));
  }

  /** Throws if the backup is no longer that of the plan. */
  async #compareAgain(plan: ReplacePlan, present: BackupInput): Promise<BackupComparison> {
    const comparison = await BackupComparison.open({ ...this.#config, present, ttls: this.#ttls });
    if (isDeepStrictEqual(comparison.backup.header, plan.backup)) return comparison;
    await comparison[Symbol.asyncDispose]();
    throw new BackupFormatError(this.#config.backup, "was overwritten after the plan was made");
  }

  async #write(writer: ReplaceWriter, plan: ReplacePlan, safetyBackup: string): Promise<number> {
    const { client, file, flags, signal } = this.#config;
    await using comparison = await this.#compareAgain(plan, safetyBackup);
    await writer.checkCluster();
    signal.throwIfAborted();
    // The commands come before the first write, because the process may be killed.
    const { text, repeat, undo } = adviceOf({ file, safetyBackup, endpoints: client.endpoints, flags });
    await this.#print(safeText(this.#isJson ? process.stderr : process.stdout, text));
    this.#hasStartedWriting = true;
    const changes = (): string =>
      `${writer.counts.written + writer.counts.deleted} of ${countChanges(plan.total)} changes`;
    try {
      await withProgress(
        () => `restoring: ${changes()}`,
        () => writer.write(comparison),
      );
    } catch (cause) {
      const isUnknown = cause instanceof BalsaError && cause.outcome !== "not-applied";
      const ending = `${signal.aborted ? "interrupted" : "stopped"} after ${isUnknown ? "at least " : ""}${changes()}`;
      printNotice(`${ending}. Repeat or undo the restore with the commands above`);
      throw cause;
    } finally {
      this.#report = { ...this.#report, safetyBackup, repeat, undo, ...writer.counts };
    }
    const { written, deleted, left } = writer.counts;
    const skipped = plan.skipped.leased + plan.skipped.expiring;
    if (!this.#isJson) printFields(outputOf(flags), { written, deleted, skipped, left });
    if (left > 0)
      printNotice(
        `keys that changed after the plan was made: ${left}. To replace them too, stop the programs that write them, ` +
          "and repeat the restore",
      );
    return left === 0 ? 0 : 1;
  }

  /** Throws if stdout fails: nothing may change unless the user has the plan and the way back. */
  async #print(text: string): Promise<void> {
    if (this.#isJson) process.stderr.write(text);
    else await writeStdoutOrFail(Buffer.from(text), { isPreview: this.#mayClose });
  }
}
