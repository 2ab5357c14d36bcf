/**
 * @module
 * What the part `workflows` measures.
 */

import { type AppInstance, inTurn } from "../../stage/workflows/instances.ts";

export interface Load {
  readonly title: string;
  readonly callers: number;
  /** Makes one run. Returns a time in milliseconds for each of its steps or chunks. Throws if its result is wrong. */
  run(instances: readonly AppInstance[], turn: number): Promise<readonly number[]>;
}

const chunks = 200;
const chunkPauseMs = 10;

export const loads: readonly Load[] = [
  { title: "a step of 20, 1 caller", callers: 1, run: stepsOf("sequence", 20) },
  { title: "a step of 20, 12 callers", callers: 12, run: stepsOf("sequence", 20) },
  { title: "a run of one step", callers: 1, run: stepsOf("sequence", 1) },
  { title: "a parallel step of 20", callers: 1, run: stepsOf("parallel", 20) },
  { title: "a stream's chunk, 4 streams", callers: 4, run: readStream },
];

/** Each step gets an equal share of the time from the run's start until its result. */
function stepsOf(workflow: string, steps: number): Load["run"] {
  return async (instances, turn) => {
    const startedAt = performance.now();
    const result = await inTurn(instances, turn).call("run", workflow, steps);
    if (result !== steps) throw new Error(`${workflow} has returned ${JSON.stringify(result)} instead of ${steps}`);
    return Array<number>(steps).fill((performance.now() - startedAt) / steps);
  };
}

async function readStream(instances: readonly AppInstance[], turn: number): Promise<readonly number[]> {
  const runId = await inTurn(instances, turn).call("start", "stream", chunks, chunkPauseMs);
  const delaysMs = await inTurn(instances, turn + 1).call("delays", runId);
  if (delaysMs.length !== chunks) throw new Error(`a stream had ${delaysMs.length} chunks instead of ${chunks}`);
  return delaysMs;
}
