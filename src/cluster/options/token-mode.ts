/**
 * @module
 * The values of the `tokens` option and flag.
 */

import type { TokenMode } from "../../actors/protocol/config.ts";

export const tokenModes: readonly TokenMode[] = ["off", "accepted", "required"];
