/**
 * @module
 * `balsa revert`: returns a key or a folder to earlier values. The source of its plan is the past.
 */

import { BalsaError } from "../../base/errors/balsa-error.ts";
import { historyPage } from "../../client/api/history.ts";
import { type Flags, UsageError } from "../args/resolve.ts";
import { quoteKey } from "../import/key-loader.ts";
import { adviceOnKey } from "../io/advice.ts";
import { keyOf, numberFlag } from "../io/open-client.ts";
import { FolderError, notify, parseFolderArgument } from "./folder-error.ts";
import { clusterRevisionOf, currentPosition, type KeyReader, keyAt, keysAt, pairByKey } from "./read-keys.ts";
import { runPlan, type Sides } from "./run-plan.ts";
import type { FolderEntry } from "./skip.ts";

const backupAdvice = "a backup may have the earlier values: see balsa backups restore --help";

/** Returns the exit code. Throws a UsageError. */
export async function runRevert(argument: string, flags: Flags): Promise<number> {
  const isFolder = flags["prefix"] === true;
  const revision = numberFlag(flags, "to");
  if (isFolder && revision === undefined) throw new UsageError("--prefix needs --to <revision>");
  const key = isFolder ? parseFolderArgument(argument) : Buffer.from(keyOf([argument]));
  return await runPlan({
    flags,
    rules: { deletes: true },
    read: (connection) =>
      revision === undefined
        ? readNewestChange(connection, key)
        : readRevision(connection, key, revision, isFolder ? keysAt : keyAt),
    check({ skipped, sources, changes }) {
      if (isFolder) return;
      if (skipped > 0) throw new FolderError(`${quoteKey(key)} cannot be reverted`);
      if (sources + changes.length > 0) return;
      // A script that lacks --prefix must not report that it has undone anything.
      const advice = adviceOnKey(argument);
      if (advice !== undefined) throw new FolderError(advice);
      notify(`${quoteKey(key)} was absent then, too`);
    },
    ...(revision === undefined && {
      adviceIfUnknown: "see balsa history before you repeat this command, which would undo the revert",
    }),
  });
}

async function readNewestChange({ client, signal }: KeyReader, key: Buffer): Promise<Sides> {
  const { revision, since, changes } = await historyPage(client, { key, limit: 1, signal });
  const [change] = changes;
  if (change === undefined) {
    const advice = adviceOnKey(key.toString()) ?? (since > 0 ? backupAdvice : "the key has never existed");
    throw new FolderError(`the history has no change of ${quoteKey(key)} after revision ${since}; ${advice}`);
  }
  const target = change.kind === "put" ? change.item : undefined;
  // Only the put that created a key shows that it was absent.
  if (change.previous === undefined && target?.version !== 1)
    throw new FolderError(`the history lacks the previous value of ${quoteKey(key)}; ${backupAdvice}`);
  return { position: clusterRevisionOf(client, revision), pairs: [{ key, source: change.previous, target }] };
}

async function readRevision(connection: KeyReader, key: Buffer, revision: number, read: typeof keyAt): Promise<Sides> {
  const position = await currentPosition(connection, key);
  if (revision > position.revision)
    throw new FolderError(`the history lacks revision ${revision}: the cluster is at revision ${position.revision}`);
  async function* past(): AsyncGenerator<FolderEntry, void, void> {
    try {
      yield* read(connection, { ...position, revision }, key);
    } catch (cause) {
      if (!(cause instanceof BalsaError) || cause.code !== "COMPACTED" || position.cluster.replaced.aborted)
        throw cause;
      const reason = "it was compacted, or is from before a restore";
      throw new FolderError(`the history lacks revision ${revision}: ${reason}; ${backupAdvice}`);
    }
  }
  return { position, pairs: pairByKey(past(), read(connection, position, key)) };
}
