/**
 * @module
 * How a program or the command line starts one node. Its types are packed, so they name no internal ones.
 */

import { checkNodeOptions } from "./options/check-options.ts";
import { flagWords } from "./options/option-names.ts";
import type { BalsaNode, NodeOptions, StartOptions } from "./options/options.ts";
import { alone, startNodeIn } from "./start-node-in.ts";

/**
 * Starts a node; it listens when this resolves, and serves once `ready()` does.
 *
 * Throws a StartError, in one line that says how to mend it, when it cannot begin with what it was given.
 */
export async function startNode(options: StartOptions = {}): Promise<BalsaNode> {
  checkNodeOptions(options);
  const node = await startNodeIn(alone, options);
  if (options.signal !== undefined) node.closeOn(options.signal);
  return node;
}

/** As `startNode`, for an operator: what a StartError says to write are flags. `nodeTokenFile`: where `nodeToken` is from. */
export async function startNodeOfFlags(options: NodeOptions, nodeTokenFile?: string): Promise<BalsaNode> {
  return await startNodeIn({ ...alone, words: flagWords, hasProgram: false, nodeTokenFile }, options);
}
