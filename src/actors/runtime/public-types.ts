/**
 * @module
 * The actors' types that the package exports. This file imports nothing, so programs need no `@types/node` for them.
 */

export type ActorName = "ingress" | "raft" | "log" | "store";

/** The peers whose links to a node are cut, by id: nothing is sent to `to`, and nothing is received from `from`. */
export interface LinkCuts {
  readonly to: readonly string[];
  readonly from: readonly string[];
}
