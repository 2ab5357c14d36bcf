/**
 * @module
 * Service discovery. Each instance keeps a leased key with its JSON value below the service's prefix.
 */

import { onAbort } from "../../base/async/abort.ts";
import { BalsaError } from "../../base/errors/balsa-error.ts";
import { formatValue } from "../../base/errors/format-value.ts";
import { encodeJson } from "../support/json-value.ts";
import { checkTaskOptions, recipePrefixOf } from "../tasks/options.ts";
import { retryPauseMs } from "../tasks/requests.ts";
import type { TaskRuntime } from "../tasks/runtime.ts";
import type { LeaseShare } from "../tasks/shared-lease.ts";
import type { Task, TaskContext, TaskOptions } from "../tasks/task.ts";
import { type Followed, follow } from "./follow.ts";
import { randomName } from "./queue/layout.ts";

interface Registration {
  readonly key: string;
  readonly value: string;
  readonly ttlMs: number;
  /** Whether a deleted key is put again at once. Otherwise that happens only after the loss of its lease. */
  readonly isWatched: boolean;
  readonly onListed: () => void;
  /** Returns true if the caller of `register` gets the error, which ends the task. */
  readonly onFailure: (cause: unknown) => boolean;
}

/** Resolves when the value is listed. If that first attempt fails, it rejects, and no task remains. */
export async function register(
  runtime: TaskRuntime,
  service: string,
  value: unknown,
  options: TaskOptions,
): Promise<Task> {
  const key = `${recipePrefixOf("service", service)}${randomName()}`;
  const ttlMs = checkTaskOptions("register", options);
  const text = encodeJson(value);
  return await new Promise((resolve, reject) => {
    let isListed = false;
    const onListed = (): void => {
      isListed = true;
      resolve(started);
    };
    const onFailure = (cause: unknown): boolean => {
      if (isListed) return false;
      void started.stop();
      reject(runtime.link.closed ? new BalsaError("UNREACHABLE", "this client is closed") : cause);
      return true;
    };
    const registration = { key, value: text, ttlMs, isWatched: true, onListed, onFailure };
    const started = runtime.start(`register(${formatValue(service)})`, options, (task) =>
      stayListed(runtime, task, registration).catch((cause: unknown) => {
        if (!onFailure(cause)) throw cause;
      }),
    );
  });
}

export async function discover<T>(runtime: TaskRuntime, service: string): Promise<Followed<T>> {
  return await follow<T>(runtime, recipePrefixOf("service", service));
}

/** Keeps the key for as long as one lease lasts. Only a stop deletes it: a cleanup could hit a later put. */
export async function stayListed(runtime: TaskRuntime, task: TaskContext, registration: Registration): Promise<void> {
  const lease = await runtime.lease(registration.ttlMs, task.signal);
  const turn = task.turn(lease);
  const { signal } = turn;
  const { key, value } = registration;
  const put = { key, value, lease: lease.id };
  try {
    for (;;) {
      try {
        await lease.write(() => runtime.txn({ then: [{ put }] }, { signal, cluster: lease.cluster }));
        registration.onListed();
        await untilUnlisted(runtime, task, registration, lease, signal);
      } catch (cause) {
        if (signal.aborted || registration.onFailure(cause)) throw cause;
        task.report(cause);
      }
      await task.sleep(retryPauseMs, signal);
      signal.throwIfAborted();
    }
  } finally {
    turn.release();
    await lease.release({ then: [{ delete: { key } }] }, { isKeyReused: true });
  }
}

/** Ends when the key is deleted or has lost this lease, or when the signal fires. */
async function untilUnlisted(
  runtime: TaskRuntime,
  task: TaskContext,
  { key, isWatched }: Registration,
  lease: LeaseShare,
  signal: AbortSignal,
): Promise<void> {
  try {
    if (isWatched) return await runtime.untilKey(task, key, (item) => item?.lease !== lease.id, signal);
  } catch (cause) {
    // A token that may only write cannot see the key, and relies on the lease alone.
    if (!(cause instanceof BalsaError && cause.code === "FORBIDDEN")) throw cause;
  }
  await new Promise<void>((resolve) => onAbort(signal, resolve));
}
