/**
 * @module
 * Work that runs in one process at a time. Each candidate has a leased key below the name's prefix, and the oldest key
 * has the turn.
 */

import { onAbort } from "../../base/async/abort.ts";
import type { ClockTimer } from "../../base/async/clock.ts";
import { BalsaError } from "../../base/errors/balsa-error.ts";
import { formatValue } from "../../base/errors/format-value.ts";
import { runCallSync } from "../support/call-error.ts";
import { abortError } from "../tasks/abort-error.ts";
import type { Mirror } from "../tasks/mirror.ts";
import { checkFunction, checkTaskOptions, recipePrefixOf } from "../tasks/options.ts";
import type { TaskRuntime } from "../tasks/runtime.ts";
import { type Task, type TaskContext, type TaskOptions, type Turn, type TurnControl } from "../tasks/task.ts";
import { heldCompare } from "./lock/held-key.ts";

type Run = (turn: Turn) => unknown;

/** Numbers the keys. A key is never reused, so a late cleanup cannot delete a later candidate. */
let candidates = 0;

export function singleton(runtime: TaskRuntime, name: string, run: Run, options: TaskOptions): Task {
  return runCallSync("singleton", name, () => {
    const prefix = recipePrefixOf("singleton", name);
    checkFunction("run", run);
    const ttlMs = checkTaskOptions("singleton", options);
    const label = `singleton(${formatValue(name)})`;
    return runtime.start(label, options, (task) => compete(runtime, task, { prefix, ttlMs, run }));
  });
}

/** Joins the queue, takes the turn when it comes, and leaves the queue when that has ended. */
async function compete(
  runtime: TaskRuntime,
  task: TaskContext,
  { prefix, ttlMs, run }: { readonly prefix: string; readonly ttlMs: number; readonly run: Run },
): Promise<void> {
  const lease = await runtime.lease(ttlMs, task.signal);
  const turn = task.turn(lease);
  const { signal } = turn;
  candidates += 1;
  const key = `${prefix}${lease.id}-${candidates}`;
  try {
    const put = { key, value: runtime.link.holderTag, lease: lease.id };
    await lease.write(() => runtime.txn({ then: [{ put }] }, { signal, cluster: lease.cluster }));
    await takeTurn(task, turn, await runtime.mirror(task, { prefix }, signal), { key, run });
  } finally {
    turn.abort(abortError("the turn has ended"));
    await lease.release({ then: [{ delete: { key } }] });
  }
}

/** Returns when `run` has thrown. Throws when the key is lost or the task stops, once `run` has finished. */
async function takeTurn(
  task: TaskContext,
  turn: TurnControl,
  queue: Mirror,
  { key, run }: { readonly key: string; readonly run: Run },
): Promise<void> {
  const { signal } = turn;
  const fence = queue.items.get(key)?.createRevision ?? 0;
  const isGone = (): boolean => queue.items.get(key)?.createRevision !== fence;
  const isFirst = (): boolean => [...queue.items.values()].every((item) => item.createRevision >= fence);
  const lost = queue.until(isGone, signal).then(
    () => turn.abort(new BalsaError("LEASE_NOT_FOUND", `the key ${key} was deleted: another process may take over`)),
    () => undefined,
  );
  await queue.until(() => !isGone() && isFirst(), signal);
  signal.throwIfAborted();
  let hang: ClockTimer | undefined;
  const unsubscribe = onAbort(signal, () => {
    hang = task.reportHang("run has ignored its signal, and kept this process from another turn,");
  });
  const failure = await task.runPaced(() => run({ signal, fence, held: heldCompare({ key, fence }) }), signal);
  unsubscribe();
  hang?.cancel();
  if (failure !== undefined && !signal.aborted) return turn.abort(failure.cause);
  await lost;
  signal.throwIfAborted();
}
