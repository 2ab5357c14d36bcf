/**
 * @module
 * `NodeOptions` as the package exports it.
 */

import type { NodeOptions as CompleteOptions } from "./options.ts";

/**
 * The type of an option that one release required and another made optional. Some programs omit it, and others read it
 * without checking for undefined. No other type compiles with both.
 */
// biome-ignore lint/suspicious/noExplicitAny: see above
type OnceRequired = any;

/** All options of a node. `startNode` takes `StartOptions`, in which every option is optional and has its exact type. */
export interface NodeOptions extends Omit<CompleteOptions, "heal" | "snapshotLogBytes"> {
  /** A boolean: whether the cluster resyncs a node whose log is damaged or lost. Default: true. */
  readonly heal?: OnceRequired;
  /** A number: the size of the log at which a snapshot is due. Default: 64 MiB, more for a larger state. */
  readonly snapshotLogBytes?: OnceRequired;
}
