/**
 * @module
 * Whether a node's requests have tokens, as options and flags say it.
 */

import type { TokenMode } from "../../actors/protocol/config.ts";

export const tokenModes: readonly TokenMode[] = ["off", "accepted", "required"];
