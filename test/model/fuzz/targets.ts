/**
 * @module
 * Every parser of this project: the one table behind `npm run test:slow` and `npm run fuzz`.
 */

import { diskTargets } from "./disk-targets.ts";
import { fileTargets } from "./file-targets.ts";
import type { Target } from "./target.ts";
import { textTargets } from "./text-targets.ts";
import { wireTargets } from "./wire-targets.ts";

export const targets: readonly Target[] = [...diskTargets, ...fileTargets, ...wireTargets, ...textTargets];
