// The app's routes, for both frameworks. They have no login: a real app checks that a run belongs to its caller.

import { getRun, resumeHook, start } from "workflow/api";
import { HookNotFoundError } from "workflow/errors";
import { report } from "../workflows/report.js";
import "../workflows/steps.js"; // Without this, `nitro dev` misses its edits.
import { page } from "./page.js";

export async function respond(request) {
  const { pathname, searchParams } = new URL(request.url);
  const { client } = await globalThis.balsa;
  const tenant = "acme";
  const id = searchParams.get("run");
  if (id !== null && !(await getRun(id).exists)) return new Response("no such run", { status: 404 });
  switch (`${request.method} ${pathname}${id === null ? "" : "?run"}`) {
    case "GET /":
    case "GET /?run":
      return new Response(page, { headers: { "content-type": "text/html; charset=utf-8" } });
    case "POST /start":
      return new Response((await start(report, [tenant, await request.text()])).runId);
    case "GET /tokens?run":
      return tokensOf(id, Number(request.headers.get("last-event-id")) || 0);
    case "POST /approve?run":
      return await approve(id);
    case "POST /cancel?run":
      await getRun(id).cancel();
      return new Response("cancelled");
    case "GET /status?run":
      return Response.json({
        status: await getRun(id).status,
        published: await client.getText(`reports/${id}`),
        bill: await client.getJson(`bills/${tenant}`),
      });
    default:
      return new Response("not found", { status: 404 });
  }
}

async function approve(id) {
  try {
    await resumeHook(`approval:${id}`, true);
    return new Response("approved");
  } catch (error) {
    if (!HookNotFoundError.is(error)) throw error;
    return new Response("this run awaits no approval", { status: 409 });
  }
}

function tokensOf(id, startIndex) {
  const body = ReadableStream.from(eventsOf(getRun(id), startIndex)).pipeThrough(new TextEncoderStream());
  return new Response(body, { headers: { "content-type": "text/event-stream", "cache-control": "no-transform" } });
}

/** An event's id counts the chunks up to it. `EventSource` sends the last id when it reconnects, to any instance. */
async function* eventsOf(run, startIndex) {
  const reader = run.getReadable({ startIndex }).getReader();
  // A cancelled run never closes its stream.
  const endIfCancelled = async () => (await run.status) === "cancelled" && (await reader.cancel());
  const timer = setInterval(() => void endIfCancelled().catch(console.error), 1000);
  try {
    for (let id = startIndex + 1; ; id++) {
      const { done, value } = await reader.read();
      if (done) break;
      yield `id: ${id}\nevent: ${value.event}\ndata: ${JSON.stringify(value.data)}\n\n`;
    }
    yield "event: end\ndata:\n\n";
  } finally {
    clearInterval(timer);
    await reader.cancel();
  }
}

export default { fetch: respond };
