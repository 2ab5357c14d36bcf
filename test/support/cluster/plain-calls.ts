/**
 * @module
 * Calls to nodes, as made by a node without TLS or tokens.
 */

import { NodeCalls } from "../../../src/cluster/join/node-calls.ts";

export const plainCalls: NodeCalls = new NodeCalls({ of: () => ({ mode: "off" }) });
