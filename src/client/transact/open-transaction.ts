/**
 * @module
 * The `tx` that `transact` passes to `run`: its type, and the checks of its arguments.
 */

import type { Clock } from "../../base/async/clock.ts";
import { bytesOf, compareBytes, type KeyLike, textOf } from "../../base/bytes.ts";
import { hasInexactInteger } from "../../base/json/scan.ts";
import { decodeValueText } from "../api/key-values.ts";
import type { PutOptions } from "../api/put.ts";
import { Bounds, type KeyRange } from "../call/range.ts";
import { checkArguments } from "../check/arguments.ts";
import { checkLifetimeOptions } from "../check/call-options.ts";
import { checkOptions } from "../check/options.ts";
import { checkRange } from "../check/range.ts";
import { checkBytes, checkKey, withExpiryTime } from "../check/value.ts";
import { addOperation, contextOfQueue } from "../recipes/queue/adding/add-operation.ts";
import type { Job } from "../recipes/queue/job.ts";
import { type AddOptions, parseAddOptions } from "../recipes/queue/options.ts";
import type { Queue } from "../recipes/queue/queue-types.ts";
import { keyPath } from "../support/bytes.ts";
import { badRequest, isTimeout, runCall, runCallSync, withCallName } from "../support/call-error.ts";
import { decodeJson, encodeJson, inexactIntegerError } from "../support/json-value.ts";
import { JobSet } from "./job-set.ts";
import { checkListedKeys } from "./range-reads.ts";
import type { ReadSet } from "./read-set.ts";
import { WriteSet } from "./write-set.ts";

/** The options of a put in `transact`. */
export type LifetimeOptions = Pick<PutOptions, "expires" | "lease" | "keepExpiry">;

/**
 * The reads and writes of one run of `transact`. Reads see one revision, and the earlier writes of this run. Writes are
 * sent when `run` has returned, and the last write of a key wins.
 */
export interface OpenTransaction {
  /**
   * Returns the key's value, or undefined if the key does not exist.
   *
   * @example
   * await client.transact(async (tx) => (await tx.get("greeting"))?.value);
   */
  get(this: void, key: KeyLike): Promise<{ readonly value: Uint8Array } | undefined>;
  /**
   * Returns the value as text, or undefined. Throws a TypeError if it is not UTF-8.
   *
   * @example
   * await client.transact((tx) => Promise.all([tx.getText("a"), tx.getText("b")]));
   */
  getText(this: void, key: KeyLike): Promise<string | undefined>;
  /**
   * Returns the value parsed as JSON, or undefined. Fails with `BAD_REQUEST` if it is not JSON. `T` is not checked.
   *
   * @example
   * await client.transact((tx) => tx.getJson<{ theme: string }>("settings"));
   */
  getJson<T = unknown>(this: void, key: KeyLike): Promise<T | undefined>;
  /**
   * Returns the keys of a range in ascending order, with this run's earlier puts and deletions, and without expired
   * keys. The commit requires that no key of the range was added, changed or deleted. Fails with `BAD_REQUEST` above
   * 1000 keys, and so does a commit above 10 000 in all its ranges.
   *
   * @example
   * await client.transact(async (tx) => {
   *   if ((await tx.list({ prefix: "seats/" })).length < 10) tx.put("seats/ada", "");
   * });
   */
  list(this: void, range: KeyRange): Promise<{ readonly key: Uint8Array; readonly value: Uint8Array }[]>;
  /**
   * Writes a key. `keepExpiry` counts as a read of it.
   *
   * Keeping a key's lease needs permission for that lease.
   *
   * @example
   * await client.transact((tx) => tx.put("greeting", "hello", { expires: "30s" }));
   */
  put(this: void, key: KeyLike, value: KeyLike, options?: LifetimeOptions): void;
  /**
   * Like `put`, with the value as JSON. Fails with `BAD_REQUEST` if `getJson` has read an integer from this key whose
   * digits would change.
   *
   * @example
   * await client.transact((tx) => tx.putJson("settings", { theme: "dark" }));
   */
  putJson(this: void, key: KeyLike, value: unknown, options?: LifetimeOptions): void;
  /**
   * Deletes a key, if it exists.
   *
   * @example
   * await client.transact((tx) => tx.delete("greeting"));
   */
  delete(this: void, key: KeyLike): void;
  /**
   * Adds an item to a queue, with the options of `addOperation`. Of two items with one id, the first counts.
   *
   * @example
   * await client.transact((tx) => tx.add(client.queue("mails"), "ada@example.com"));
   */
  add<T, Value extends T = T>(this: void, queue: Queue<T>, value: Value, options?: Omit<AddOptions, "timeoutMs">): void;
  /**
   * Acknowledges a queue's job in the commit, so the writes happen exactly once. A worker with `keep` stores `result`.
   * If the attempt has lost its item, `transact` fails with `PRECONDITION_FAILED`, writes nothing, and does not call
   * `run` again. After an unknown outcome, returning from the worker's function acknowledges nothing, and the item runs
   * again only if nothing was committed. A further commit then either succeeds, or repeats that error if the item is gone.
   *
   * Await the `transact`: if the worker's function returns before the commit is sent, that acknowledges the item without
   * the writes, and `transact` fails.
   *
   * Unlike `job.done`, it keeps trying only for the timeout of `transact`, and does not wait for space on a full disk.
   * It takes several jobs, also those of another client of the cluster.
   *
   * @example
   * await client.transact(async (tx) => {
   *   tx.putJson("sent", ((await tx.getJson<number>("sent")) ?? 0) + 1);
   *   tx.done(job);
   * });
   */
  done<Result>(this: void, job: Job<Result>, options?: { readonly result?: NoInfer<Result> | undefined }): void;
}

const lateUse = "tx was used after its run had ended; run has to await everything that uses tx";

/** One run: its `tx`, and what that has collected. */
export class TransactionAttempt {
  readonly writes: WriteSet = new WriteSet();
  readonly jobs: JobSet = new JobSet();
  readonly tx: OpenTransaction = txOf(this);
  readonly #reads: ReadSet;
  readonly #clock: Clock;
  readonly #results: Promise<unknown>[] = [];
  /** The paths of the keys in which `getJson` has rounded an integer. */
  readonly #inexactPaths = new Set<string>();
  #isOpen = true;
  #isUsedLate = false;

  constructor(reads: ReadSet, clock: Clock) {
    this.#reads = reads;
    this.#clock = clock;
  }

  close(): void {
    this.#isOpen = false;
  }

  /** Awaits the reads that `run` has left behind. Throws if code has used `tx` since: the writes may be incomplete. */
  async complete(): Promise<void> {
    await Promise.allSettled(this.#results);
    await this.#reads.complete();
    if (this.#isUsedLate) throw badRequest(lateUse);
    this.jobs.checkNotAddedBy(this.writes);
  }

  read<T>(method: string, given: IArguments, parse: (value: Uint8Array, key: Uint8Array) => T): Promise<T | undefined> {
    return this.#runRead(method, given[0], async () => {
      checkArguments(given, 1, `tx.${method}(key)`);
      const key = keyOf(given[0]);
      const value = (this.writes.get(key) ?? (await this.#reads.get(key)))?.value;
      return value && parse(value, key);
    });
  }

  list(range: KeyRange, given: IArguments): ReturnType<OpenTransaction["list"]> {
    return this.#runRead("list", range, async () => {
      checkArguments(given, 1, "tx.list(range)");
      checkRange("tx.list", range, { deletes: false });
      const bounds = new Bounds(range);
      const written = this.writes.within(bounds);
      const stored = await this.#reads.list(bounds);
      const latest = new Map([...stored, ...written].map((item) => [keyPath(item.key), item]));
      const items = [...latest.values()].flatMap(({ key, value }) =>
        value === undefined ? [] : [{ key: copyOf(key), value: copyOf(value) }],
      );
      checkListedKeys(items.length);
      return items.sort((one, other) => compareBytes(one.key, other.key));
    });
  }

  #runRead<T>(method: string, subject: unknown, read: () => Promise<T>): Promise<T> {
    const result = runCall(`tx.${method}`, subject, async () => {
      this.#checkOpen();
      return await read();
    }).catch((cause: unknown) => {
      // The deadline is the whole call's, and the key that it happens to hit is not the cause.
      throw isTimeout(cause) ? withCallName(cause, "transact") : cause;
    });
    // The call reports the failure of a read, whether or not `run` awaits it.
    if (this.#isOpen) this.#results.push(result.catch(() => undefined));
    return result;
  }

  write(method: string, key: unknown, record: () => void): void {
    runCallSync(`tx.${method}`, key, () => {
      this.#checkOpen();
      record();
    });
  }

  put(method: string, given: KeyLike, value: KeyLike, options: LifetimeOptions): void {
    const key = keyOf(given);
    checkBytes("the value", value);
    checkLifetimeOptions(`tx.${method}`, options);
    const { expires, lease, keepExpiry } = withExpiryTime(options, this.#clock.now());
    const own = { expires: expires === undefined ? undefined : new Date(expires), lease };
    const lifetime = keepExpiry === true ? (this.writes.get(key)?.lifetime ?? "stored") : own;
    this.writes.set({ key, value: copyOf(value), lifetime });
  }

  parseJson<T>(key: Uint8Array, json: Uint8Array): T {
    const value = decodeJson<T>(json);
    if (hasInexactInteger(textOf(json))) this.#inexactPaths.add(keyPath(key));
    return value;
  }

  putJson(key: KeyLike, value: unknown, options: LifetimeOptions): void {
    if (this.#inexactPaths.size > 0 && this.#inexactPaths.has(keyPath(keyOf(key)))) throw inexactIntegerError();
    this.put("putJson", key, encodeJson(value), options);
  }

  #checkOpen(): void {
    if (this.#isOpen) return;
    this.#isUsedLate = true;
    throw badRequest(lateUse);
  }
}

function txOf(run: TransactionAttempt): OpenTransaction {
  return {
    get() {
      return run.read("get", arguments, (value) => ({ value: copyOf(value) }));
    },
    getText(key) {
      return run.read("getText", arguments, (value) => decodeValueText(key, value));
    },
    getJson<T>() {
      return run.read("getJson", arguments, (value, key) => run.parseJson<T>(key, value));
    },
    list(range) {
      return run.list(range, arguments);
    },
    put(key, value, options = {}) {
      checkArguments(arguments, 3, "tx.put(key, value, options)");
      run.write("put", key, () => run.put("put", key, value, options));
    },
    putJson(key, value, options = {}) {
      checkArguments(arguments, 3, "tx.putJson(key, value, options)");
      run.write("putJson", key, () => run.putJson(key, value, options));
    },
    delete(key) {
      checkArguments(arguments, 1, "tx.delete(key)");
      run.write("delete", key, () => run.writes.set({ key: keyOf(key), value: undefined, lifetime: {} }));
    },
    add(queue, value, options = {}) {
      checkArguments(arguments, 3, "tx.add(queue, value, options)");
      run.write("add", undefined, () => {
        const operation = addOperation(queue, value, options);
        const { id } = parseAddOptions("tx.add", options, 0);
        run.writes.add(operation, id && `${contextOfQueue.get(queue)?.layout.items}${id}`);
      });
    },
    done(job, options = {}) {
      checkArguments(arguments, 2, "tx.done(job, { result })");
      run.write("done", undefined, () => {
        checkOptions("tx.done", options, { known: ["result"] });
        run.jobs.add(job, options.result);
      });
    },
  };
}

function keyOf(key: unknown): Uint8Array {
  checkKey(key);
  return copyOf(key);
}

/** The program may reuse its buffers before the commit. */
function copyOf(value: KeyLike): Uint8Array {
  return typeof value === "string" ? bytesOf(value) : new Uint8Array(value);
}
