/**
 * @module
 * Commands of the leader's store itself. Nobody waits for their results, and each is harmless when it comes late,
 * twice or not at all.
 */

import type { Operation } from "../../kv/command.ts";
import { encodeCommand } from "../../storage/format/command.ts";
import type { StoreState } from "./state.ts";

/** `awaited`: whether raft is to say what became of the proposal. */
export function propose(state: StoreState, operations: readonly Operation[], awaited: boolean): void {
  const commands = operations.map((operation) => encodeCommand({ origin: 0, sequence: 1, operation }));
  state.outbox.toRaft.push({ kind: "storeProposal", commands, awaited });
}
