/**
 * @module
 * Calls to nodes as one without TLS and tokens makes them.
 */

import { NodeCalls } from "../../../src/cluster/join/node-calls.ts";

export const plainCalls: NodeCalls = new NodeCalls({ of: () => ({ mode: "off" }) });
