/**
 * @module
 * The messages of the playground's routes, which the launcher serves and the console calls.
 */

export const playgroundActions = ["kill", "restart", "pause", "resume", "partition", "heal"] as const;

export type PlaygroundAction = (typeof playgroundActions)[number];

/** A node is `starting` until it has caught up with a leader. */
export type ProcessState = "starting" | "running" | "paused" | "stopping" | "down";

/** What a node reports about itself. A partitioned node may disagree with the others. */
export interface OwnStatus {
  readonly role: string;
  readonly term: number;
  readonly leader: string | null;
}

export interface PlaygroundNode {
  readonly id: string;
  readonly url: string;
  readonly state: ProcessState;
  /** Null while it is down. */
  readonly pid: number | null;
  /** Whether its links to all other nodes are cut. */
  readonly partitioned: boolean;
  /** Why it is down, unless an action ended it. */
  readonly failure: string | null;
  /** Null if it does not respond, or the token may not read its status. */
  readonly status: OwnStatus | null;
}

/** The body of `GET /playground`. */
export interface PlaygroundState {
  readonly nodes: readonly PlaygroundNode[];
}
