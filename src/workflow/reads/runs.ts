/**
 * @module
 * Reads runs, lists them by their indexes, and waits for their end.
 */

import { WorkflowRunNotFoundError } from "@workflow/errors";
import type { ListWorkflowRunsParams, WaitForTerminalRunStatusParams, WorkflowRun } from "@workflow/world";
import { joinSignals } from "../../base/async/abort.ts";
import { realClock } from "../../base/async/clock.ts";
import type { Item } from "../../client/api/item.ts";
import { itemIn } from "../../client/api/transaction.ts";
import { hasCode } from "../../client/support/thrown.ts";
import { hasEnded, publicRun, type RunRecord, rowIn, runIn } from "../log/records.ts";
import { nameOf, type Store } from "../store.ts";
import { payloadOf, type Resolve, resolveFor } from "./events.ts";
import { type Page, pageOfKeys } from "./pages.ts";

const statuses = ["pending", "running", "completed", "failed", "cancelled"];

/** Throws WorkflowRunNotFoundError if the run has been deleted meanwhile. */
export async function withPayloads(store: Store, run: RunRecord, resolve?: Resolve): Promise<WorkflowRun> {
  if (resolveFor(run, resolve) === "none") return publicRun(run);
  const { runId, endSlot, status } = run;
  const read = async (slot: number): Promise<unknown> => {
    const item = await store.get(store.keys.event(runId, slot));
    if (item === undefined) throw new WorkflowRunNotFoundError(runId);
    return await payloadOf(store, runId, rowIn(item));
  };
  const [input, last] = await Promise.all([read(1), endSlot && read(endSlot)]);
  return publicRun(run, { input, [status === "failed" ? "error" : "output"]: last });
}

function requireRun(runId: string, item: Item | undefined): RunRecord {
  const run = runIn(item);
  if (run === undefined) throw new WorkflowRunNotFoundError(runId);
  return run;
}

export async function getRun(store: Store, runId: string, resolve: Resolve): Promise<WorkflowRun> {
  return await withPayloads(store, requireRun(runId, await store.get(store.keys.run(runId))), resolve);
}

/** Resolves with the run as it is after `timeoutMs`, or earlier if the watch ends. The SDK then calls again. */
export async function awaitEnd(
  store: Store,
  runId: string,
  params: WaitForTerminalRunStatusParams = {},
): Promise<WorkflowRun> {
  const { timeoutMs = 20_000, signal, resolveData } = params;
  const key = store.keys.run(runId);
  const { results, revision } = await store.txn({ then: [{ get: { key } }] });
  let run = requireRun(runId, itemIn(results?.[0]));
  if (hasEnded(run)) return await withPayloads(store, run, resolveData);
  const timeout = new AbortController();
  const timer = realClock.setTimer(timeoutMs, () => timeout.abort());
  const stop = joinSignals([signal, timeout.signal]);
  await store.call(async (client) => {
    try {
      for await (const change of client.watch({ key }, { since: revision, signal: stop.signal })) {
        run = requireRun(runId, change.kind === "put" ? change.item : undefined);
        if (hasEnded(run)) return;
      }
    } catch (cause) {
      if (!stop.signal.aborted && !hasCode(cause, "COMPACTED")) throw cause;
    } finally {
      timer.cancel();
      stop.release();
    }
  });
  return await withPayloads(store, run, resolveData);
}

export function listRuns(store: Store, params: ListWorkflowRunsParams = {}): Promise<Page<WorkflowRun>> {
  const { workflowName, status, pagination, resolveData } = params;
  const { keys } = store;
  const wanted = statuses.filter((each) => [status ?? each].flat().includes(each));
  return pageOfKeys(
    store,
    wanted.map((each) => keys.index(each, workflowName || undefined)),
    pagination,
    async (item) => {
      const run = runIn(await store.get(keys.run(nameOf(item))));
      if (run === undefined || !wanted.includes(run.status)) return undefined;
      return await withPayloads(store, run, resolveData).catch((cause: unknown) => {
        if (WorkflowRunNotFoundError.is(cause)) return undefined;
        throw cause;
      });
    },
  );
}
