/**
 * @module
 * The HTTP port of a node that waits for a resync. Its actors cannot start without a log, and the wait may be long. So
 * main serves the probes, the status and the repair metric meanwhile, and rejects every other request with 503.
 */

import type { IncomingMessage } from "node:http";
import { repairKinds, repairMetric } from "../../actors/protocol/status.ts";
import type { PortTls } from "../../base/tls/mode.ts";
import { peerField } from "../../server/cache/peers.ts";
import { json, MainServer, problem, type Reply, readPathOf } from "../host/main-server.ts";
import type { NodeOptions } from "../options/options.ts";
import { packageVersion } from "../package-files.ts";

const waiting = "this node has lost data, and waits for its cluster to resync it";

/** `detail` returns what the repair is waiting for now. */
export function repairServer(options: NodeOptions, tls: PortTls, detail: () => string): MainServer {
  return new MainServer(options, tls, (request) => replyTo(request, options, detail));
}

function replyTo(request: IncomingMessage, { id, tokens }: NodeOptions, detail: () => string): Reply {
  const { method, url = "", headers } = request;
  // A member asks this node to forget a cached value, and it has none.
  if (method === "DELETE" && url.startsWith("/_geecache/") && headers[peerField] !== undefined) return json(204, {});
  const path = readPathOf(request);
  if (path === "/livez") return json(200, { live: true });
  if (path === "/readyz") return json(503, { ready: false, checks: [{ name: "resync", ok: false, detail: waiting }] });
  // Tokens are stored in the state, so none can be verified now.
  if (tokens === "required") return problem("NO_LEADER", waiting);
  if (path === "/status") return json(200, statusOf(id, detail()));
  if (path === "/metrics") return { status: 200, type: "text/plain; version=0.0.4; charset=utf-8", body: metrics() };
  return problem("NO_LEADER", waiting);
}

/** Omits the cluster id, so that other nodes do not use this one as a source of members. */
function statusOf(id: string, detail: string): object {
  return {
    id,
    clusterId: null,
    role: "repairing",
    leader: null,
    members: [],
    alarms: [],
    repairs: [{ kind: "resync", detail }],
    version: packageVersion(),
  };
}

function metrics(): string {
  const { name, help } = repairMetric;
  const samples = repairKinds.map((kind) => `${name}{kind="${kind}"} ${kind === "resync" ? 1 : 0}\n`);
  return `# HELP ${name} ${help}\n# TYPE ${name} gauge\n${samples.join("")}`;
}
