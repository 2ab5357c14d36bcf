// `POST /calls/NAME` takes a list of arguments. `Calls` in ../instances.ts has the types.
import { getRun, resumeHook, start } from "workflow/api";
import { getWorld } from "workflow/runtime";
import * as added from "./workflows/added.js";
import * as faults from "./workflows/faults.js";
import * as loads from "./workflows/loads.js";

const workflows = { ...added, ...faults, ...loads };

const calls = {
  role: async () => (await globalThis.nodeStatus()).role,
  start: async (name, ...args) => (await start(workflows[name], args)).runId,
  run: async (name, ...args) => await (await start(workflows[name], args)).returnValue,
  status: (runId) => getRun(runId).status,
  result: (runId) => getRun(runId).returnValue,
  resume: async (token, value) => (await resumeHook(token, value)).runId,
  async events(runId) {
    const { events } = await getWorld();
    return (await events.list({ runId, resolveData: "none", pagination: { limit: 1000 } })).data;
  },
  async delays(runId) {
    const delaysMs = [];
    for await (const writtenNs of getRun(runId).getReadable())
      delaysMs.push(Number(process.hrtime.bigint() - writtenNs) / 1e6);
    return delaysMs;
  },
};

// oxlint-disable-next-line import/no-default-export
export default async function respond({ req, url }) {
  try {
    return Response.json(await calls[url.pathname.split("/").at(-1)](...(await req.json())));
  } catch (error) {
    return new Response(error.message, { status: 500 });
  }
}
