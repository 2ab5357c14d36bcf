/**
 * @module
 * What remains of the loop while the process exits: it only ships.
 *
 * A follower does not begin to ship during the exit, unless it is elected.
 */

import type { BackupsEffect, BackupsInput } from "../backups/state.ts";
import { stepStopping } from "../backups/step.ts";
import { withBackups } from "./backups.ts";
import type { LoopContext, LoopState } from "./state.ts";

/** Takes the place of `stepLoop`. The first input is `blocked`. Changes `state` in place. */
export function stepExit(state: LoopState, input: BackupsInput, context: LoopContext): readonly BackupsEffect[] {
  if (state.backups === null) return [];
  return withBackups({ ...context, state, effects: [] }, state.backups, (step) => {
    // A follower does not start to stand in now: from its old listing on, it would upload up to a minute again.
    const isFollower = step.shipper?.role === "standIn" && step.state.shipping.sinceMs === null;
    const shipper = step.shipper && isFollower ? { ...step.shipper, role: "follower" as const } : step.shipper;
    stepStopping({ ...step, shipper }, input);
    return step.effects;
  });
}
