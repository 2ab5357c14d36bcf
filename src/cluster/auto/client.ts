/**
 * @module
 * The client that `auto` returns. It authenticates as the instance does: by the secret, or by its node certificate.
 */

import { NodeAgents } from "../../base/tls/node-agents.ts";
import { BalsaClient } from "../../client/balsa-client.ts";
import { NodeTransport, send } from "../../client/transport/node-transport.ts";
import type { Transport } from "../../client/transport/transport.ts";
import { NodeCredentials } from "../host/node-credentials.ts";
import type { NodeOptions } from "../options/options.ts";

/** `endpoints` returns where members were last seen. It is called again when no known member responds. */
export async function makeClusterClient(
  options: NodeOptions,
  endpoints: () => readonly string[],
): Promise<BalsaClient> {
  const { secret, tls } = options;
  const usesFiles = tls !== undefined && tls.mode !== "off";
  const transport: Transport = usesFiles ? await certificateTransport(options) : new NodeTransport({}, { secret });
  transport.seedSource = endpoints;
  return new BalsaClient({ endpoints: endpoints(), followMembers: true }, transport);
}

/** Trusts and presents what a node does in its own requests, and follows renewed files. */
async function certificateTransport(options: NodeOptions): Promise<Transport> {
  const credentials = await NodeCredentials.read({ ...options, log: () => undefined }, { admitsAnyNode: true });
  credentials.watch(() => undefined);
  const agents = new NodeAgents((port) => credentials.of(port), { keepAlive: true });
  return {
    protocols: ["https:"],
    request: (request) => send(request, agents.agent),
    close() {
      agents.close();
      credentials.close();
    },
  };
}
