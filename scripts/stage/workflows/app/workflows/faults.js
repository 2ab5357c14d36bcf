// The workflows of `npm run prove -- workflows`.
import { createHook, getStepMetadata, getWorkflowMetadata, sleep } from "workflow";

/** Reports the attempt on stderr, which a kill does not take back. */
async function attempt(kind, ms) {
  const { workflowRunId: runId } = getWorkflowMetadata();
  const line = { runId, stepId: getStepMetadata().stepId, kind, ms, atMs: Date.now() };
  process.stderr.write(`attempt ${JSON.stringify(line)}\n`);
  await new Promise((resolve) => setTimeout(resolve, ms));
}

async function increment(number, ms) {
  "use step";
  await attempt("plain", ms);
  return number + 1;
}

async function charge(ms) {
  "use step";
  await attempt("once", ms);
}
charge.maxRetries = 0;

async function killProcess(ms) {
  "use step";
  await attempt("fatal", ms);
  process.kill(process.pid, "SIGKILL");
}

/** Returns `2 * number + 5`. An interrupted charge fails, and the run goes on. */
export async function order(number, ms) {
  "use workflow";
  const first = await increment(number, 0);
  const [left, right] = await Promise.all([increment(first, ms), increment(first, ms), charge(ms).catch(() => null)]);
  await sleep(200);
  return await increment(left + right, 0);
}

export async function single(number, ms) {
  "use workflow";
  return await increment(number, ms);
}

export async function approval(token) {
  "use workflow";
  return await increment(await createHook({ token }), 0);
}

export async function fatal(ms) {
  "use workflow";
  await killProcess(ms);
}
