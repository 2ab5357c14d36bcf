/**
 * @module
 * `balsa snapshot restore --into`: writes a backup's keys to a running cluster.
 */

import { isUtf8 } from "node:buffer";
import { type Clock } from "../../base/async/clock.ts";
import { ttlMsMax } from "../../client/check/value.ts";
import { clockOf } from "../../client/internals.ts";
import { BackupFormatError, readBackup } from "../../storage/backup/backup-file.ts";
import type { BackupInput } from "../../storage/backup/source.ts";
import type { Flags } from "../args/resolve.ts";
import { KeyLoader, quoteKey } from "../import/key-loader.ts";
import { QueueOrder } from "../import/queue-order.ts";
import { TicketCheck } from "../import/queue-tickets.ts";
import { outputOf, printNotice, withClient } from "../io/open-client.ts";
import { printFields, updateReadProgress } from "./backup-print.ts";
import { firstDataKey, firstPutOf, resolveConflicts } from "./existing-keys.ts";
import { RateWindows } from "./existing-repeats.ts";
import { ttlMsFor } from "./key-ttls.ts";

/**
 * Verifies the entire file first. Without `--overwrite`, the prefix must hold no data. A key that had a lease gets that
 * lease's TTL as its own, and a key's own `ttl` continues with the time that remained.
 */
export async function restoreInto(input: BackupInput, flags: Flags, prefix: string): Promise<number> {
  const overwrite = flags["overwrite"] === true;
  return await withClient(flags, true, async (client, progress) => {
    const waiting = progress.text;
    const ttls = new Map<number | bigint, number>();
    const start = Buffer.from(prefix);
    const tickets = new TicketCheck(client);
    const { revision, keys } = await readBackup(input, async (block, file) => {
      updateReadProgress(progress, input, file);
      if (block.kind === "keys")
        for (const { key, value } of block.keys) await tickets.add({ key: Buffer.concat([start, key]), value });
      if (block.kind !== "leases") return;
      for (const { leaseId, ttlMs, remainingMs } of block.leases)
        ttls.set(leaseId, remainingMs === undefined ? ttlMs : ttlMsFor(remainingMs));
    });
    tickets.endQueue();
    progress.text = waiting;
    const found = overwrite ? undefined : await firstDataKey(client, prefix);
    if (found !== undefined) {
      const where = prefix === "" ? "the cluster is not empty" : `there are keys under ${JSON.stringify(prefix)}`;
      const advice = "name a --prefix under which there are none, or replace them with --overwrite";
      const example = Buffer.from(found).toString(isUtf8(found) ? "utf8" : "latin1");
      printNotice(`nothing was written: ${where}, as ${JSON.stringify(example)}; ${advice}`);
      return 1;
    }
    const loader = new KeyLoader(client, (puts) => resolveConflicts(client, puts, { overwrite }));
    const order = new QueueOrder(client, loader);
    const windows = new RateWindows();
    try {
      await load(input, order, { start, ttls, windows, clock: clockOf(client) }, () => {
        progress.text = `putting keys: ${loader.loaded} of ${keys}`;
      });
      await order.finish();
      await windows.end(client);
    } catch (cause) {
      printNotice(
        `ended after ${loader.loaded} of ${keys} keys; to load the rest, repeat the command with --overwrite`,
      );
      throw cause;
    }
    const { loaded, contended } = loader;
    const skipped = keys - loaded - contended.length - order.outdated;
    for (const notice of order.notices) printNotice(notice);
    if (skipped > 0)
      printNotice(`keys left as they are, because they have a lease or a last tick, or belong to a repeat: ${skipped}`);
    for (const key of contended) printNotice(`${quoteKey(key)} was not restored: another client keeps changing it`);
    if (contended.length > 0) printNotice("stop the programs that write them, and repeat the command with --overwrite");
    printFields(outputOf(flags), { keys: loaded, prefix, revision });
    return contended.length === 0 ? 0 : 1;
  });
}

interface LoadOptions {
  /** The prefix for every key. */
  readonly start: Uint8Array;
  /** TTLs by lease id in the backup. */
  readonly ttls: ReadonlyMap<number | bigint, number>;
  readonly windows: RateWindows;
  readonly clock: Clock;
}

/** A put's TTL is limited, so a longer one becomes an expiry time. */
function lifetimeOf(ttlMs: number | undefined, expiresAt: number | undefined, clock: Clock) {
  if (ttlMs !== undefined && ttlMs > ttlMsMax) return { ttlMs: undefined, expires: new Date(clock.now() + ttlMs) };
  return { ttlMs, expires: expiresAt === undefined ? undefined : new Date(expiresAt) };
}

async function load(
  input: BackupInput,
  order: QueueOrder,
  { start, ttls, windows, clock }: LoadOptions,
  onBlock: () => void,
): Promise<void> {
  await readBackup(input, async (block) => {
    if (block.kind !== "keys") return;
    for (const { key, value, leaseId, expiresAt } of block.keys) {
      const ttlMs = leaseId === 0 ? undefined : ttls.get(leaseId);
      if (leaseId !== 0 && ttlMs === undefined) throw new BackupFormatError(input, "is damaged: it lacks a lease");
      const put = firstPutOf({ key: Buffer.concat([start, key]), value, ...lifetimeOf(ttlMs, expiresAt, clock) });
      windows.note(put.key);
      await order.add(put);
    }
    onBlock();
  });
}
