/**
 * @module
 * Starts one node for a program or the CLI. This file's declarations are published, so they use no internal types.
 */

import { checkArguments } from "../client/check/arguments.ts";
import { checkNodeOptions } from "./options/check-options.ts";
import { flagSyntax } from "./options/option-names.ts";
import type { BalsaNode, NodeOptions, StartOptions } from "./options/options.ts";
import { singleNodeEnvironment, startNodeIn } from "./start-node-in.ts";

/**
 * Starts a node in this process. It listens when this resolves, and serves requests once `ready()` resolves.
 *
 * Throws a StartError with one line of advice if it cannot start with these options.
 *
 * A running node keeps the process alive, except under a test runner that defines a global `describe` or `suite`, such
 * as Mocha or Jest.
 *
 * @example
 * const node = await startNode({ data: "./data", begin: { kind: "bootstrap" } });
 * await node.ready();
 * await node.client.put("greeting", "hello");
 * await node.close();
 */
export async function startNode(options: StartOptions = {}): Promise<BalsaNode> {
  checkArguments(arguments, 1, "await startNode(options)");
  const node = await startNodeIn(singleNodeEnvironment, checkNodeOptions(options));
  if (options.signal !== undefined) node.closeOn(options.signal);
  return node;
}

/**
 * Like `startNode`, for the CLI: errors name flags instead of options. `nodeTokenFile` is the source of `nodeToken`.
 */
export async function startNodeOfFlags(options: NodeOptions, nodeTokenFile?: string): Promise<BalsaNode> {
  return await startNodeIn({ ...singleNodeEnvironment, syntax: flagSyntax, hasProgram: false, nodeTokenFile }, options);
}
