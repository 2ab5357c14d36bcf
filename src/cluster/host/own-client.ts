/**
 * @module
 * Clients of nodes that run on this very machine.
 */

import { BalsaClient, type ClientOptions } from "../../client/balsa-client.ts";
import { NodeTransport } from "../../client/transport/node-transport.ts";

/**
 * What is sent to these endpoints stays on this machine: their certificates may be for the names by which others know them,
 * and of any authority.
 */
export function makeOwnClient(options: Omit<ClientOptions, "tls">): BalsaClient {
  return new BalsaClient(options, new NodeTransport({ rejectUnauthorized: false }));
}
