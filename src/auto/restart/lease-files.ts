/**
 * @module
 * The files in `auto/leases`, in which each client of an instance that runs alone lists the leases of its recipes. A
 * file is named `<scope>-<pid>-<random>`, and has one JSON object per line. A lost line or file only delays a release,
 * so nothing is synced, and failed writes are ignored.
 *
 * Plain clients and `leases.hold` list no leases. A process that ends because of a signal notes that in
 * its file.
 *
 * Each line is `{"id","ttlMs","clusterId"}` or `{"isInterrupted":true}`. These files may be deleted.
 */

import { randomBytes } from "node:crypto";
import { writeFileSync } from "node:fs";
import { mkdir, readdir, readFile, rm, stat } from "node:fs/promises";
import { join } from "node:path";
import { parseJsonFields } from "../../base/json/lenient.ts";
import type { RecipeLease } from "../../client/call/cluster-link.ts";
import { privateFileMode } from "../../storage/disk/files.ts";
import { hasEnded } from "./proof.ts";
import { pidStateOf, scopeOf } from "./system.ts";

export interface ListedLease {
  readonly id: string;
  readonly ttlMs: number;
  readonly clusterId: string;
}

export interface EndedProcess {
  /** May include leases that have ended. */
  readonly leases: readonly ListedLease[];
  /** Whether a stop signal ended the process, and not a crash. */
  readonly isInterrupted: boolean;
}

/** A file is rewritten when it has grown by this many lines, or has doubled. */
const spareLines = 32;
/** No process can prove the end of one in another scope, so age removes its file. */
const foreignMsMax = 86_400_000;

export class LeaseFiles {
  /** Whether the last sweep has found a file of another process in this scope. */
  hasOthers = false;
  readonly #folder: string;
  readonly #scope: string;
  readonly #ownName: string;
  #listed: { readonly lease: RecipeLease; readonly line: string }[] = [];
  #linesMax = spareLines;
  readonly #lasting = new WeakSet<RecipeLease>();
  #removeExitCallback: (() => void) | undefined;
  #isSignalled = false;
  #isAbandoned = false;

  private constructor(folder: string, scope: string) {
    this.#folder = folder;
    this.#scope = scope;
    this.#ownName = `${scope}-${process.pid}-${randomBytes(8).toString("hex")}`;
  }

  /** Null if this system cannot prove that a process has ended. */
  static async open(root: string): Promise<LeaseFiles | null> {
    const folder = join(root, "auto", "leases");
    await mkdir(folder, { mode: 0o700 }).catch(() => undefined);
    const scope = await scopeOf(folder);
    return scope === null ? null : new LeaseFiles(folder, scope);
  }

  /** Synchronous, so that the lease is listed before it is used. */
  add(lease: RecipeLease, clusterId: string): void {
    const line = `${JSON.stringify({ id: lease.id, ttlMs: lease.ttlMs, clusterId } satisfies ListedLease)}\n`;
    this.#listed.push({ lease, line });
    if (this.#listed.length <= this.#linesMax) return this.#write(line, "a");
    this.#listed = this.#listed.filter((each) => each.lease.remainingMs > 0);
    this.#linesMax = 2 * this.#listed.length + spareLines;
    this.#rewrite();
  }

  /** The listed lease lasts for its time to live if this process ends by itself with code 0: it then leaves the file. */
  markLasting(lease: RecipeLease): void {
    this.#lasting.add(lease);
    this.#removeExitCallback ??= onCleanExit(() => {
      if (this.#isSignalled) return;
      this.#listed = this.#listed.filter((each) => !this.#lasting.has(each.lease));
      this.#rewrite();
    });
  }

  /** Call when the client has closed. How the process ends still matters if it has left a lasting lease. */
  close(): void {
    if (this.#listed.some(({ lease }) => this.#lasting.has(lease) && lease.remainingMs > 0)) return;
    this.#removeExitCallback?.();
    this.#removeExitCallback = undefined;
  }

  /** From now on, no file is read or written: another directory has taken the path. */
  abandon(): void {
    this.#isAbandoned = true;
  }

  /** From now on, no exit counts as the process's own decision. */
  markSignalled(): void {
    this.#isSignalled = true;
  }

  markInterrupted(): void {
    this.markSignalled();
    if (this.#listed.length > 0) this.#write(`${JSON.stringify({ isInterrupted: true })}\n`, "a");
  }

  /** Calls `release` for each process that has provably ended, and then removes its file. */
  async sweep(release: (ended: EndedProcess) => Promise<void>): Promise<void> {
    if (this.#isAbandoned) return;
    const names = await readdir(this.#folder);
    this.hasOthers = names.some((name) => name !== this.#ownName && name.startsWith(`${this.#scope}-`));
    for (const name of names) {
      const [, scope, pid] = /^([0-9a-f]+)-([1-9]\d*)-[0-9a-f]+$/.exec(name) ?? [];
      if (scope === undefined) continue;
      const file = join(this.#folder, name);
      if (hasEnded({ scope, pid: Number(pid) }, this.#scope, pidStateOf)) {
        // A sibling may have removed the file.
        await release(parseFile(await readFile(file, "utf8").catch(() => "")));
        await rm(file, { force: true });
      } else if (scope !== this.#scope && (await isOld(file))) await rm(file, { force: true });
    }
  }

  #rewrite(): void {
    this.#write(this.#listed.map((each) => each.line).join(""), "w");
  }

  #write(text: string, flag: "a" | "w"): void {
    try {
      if (!this.#isAbandoned) writeFileSync(join(this.#folder, this.#ownName), text, { flag, mode: privateFileMode });
    } catch {
      // The leases then last for their time to live.
    }
  }
}

function parseFile(text: string): EndedProcess {
  const lines = text.split("\n").map((line) => parseJsonFields(line));
  const leases = lines.flatMap(({ id, ttlMs, clusterId }) =>
    typeof id === "string" && typeof ttlMs === "number" && typeof clusterId === "string"
      ? [{ id, ttlMs, clusterId }]
      : [],
  );
  return { leases, isInterrupted: lines.some(({ isInterrupted }) => isInterrupted === true) };
}

async function isOld(file: string): Promise<boolean> {
  const stats = await stat(file).catch(() => null);
  return stats !== null && Date.now() - stats.mtimeMs > foreignMsMax;
}

const exitCallbacks = new Set<() => void>();

/**
 * Calls `callback` if the process exits with code 0, after the listeners that `onProcessEnd` adds. Returns the function
 * that removes it. All callers share one listener, which exists only while it is needed.
 */
function onCleanExit(callback: () => void): () => void {
  if (exitCallbacks.size === 0) process.on("exit", onExit);
  exitCallbacks.add(callback);
  return () => {
    if (exitCallbacks.delete(callback) && exitCallbacks.size === 0) process.off("exit", onExit);
  };
}

function onExit(code: number): void {
  // An earlier listener may have changed the code.
  if (Number(process.exitCode ?? code) === 0) for (const callback of exitCallbacks) callback();
}
