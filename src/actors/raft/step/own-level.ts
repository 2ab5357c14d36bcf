/**
 * @module
 * A node that went back to an older release may hold what that cannot read.
 */

import { StartError } from "../../../base/errors/balsa-error.ts";
import { levelOf } from "../../../raft/members/configuration.ts";
import type { Configuration } from "../../../raft/types.ts";

/** Throws `StartError` for a configuration of this node's log or state under which newer formats are written. */
export function checkOwnLevel(configuration: Configuration, levelMax: number): void {
  const level = levelOf(configuration);
  if (level <= levelMax) return;
  throw new StartError(
    `this node's data has formats of level ${level}, and this release reads them up to level ${levelMax}: ` +
      "start the node with the later release that it had",
  );
}
