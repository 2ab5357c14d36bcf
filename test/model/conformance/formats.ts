/**
 * @module
 * The supported case formats. A new one is registered only here.
 */

import { configurationFormat } from "./configuration-format.ts";
import type { CaseFormat } from "./format.ts";
import { historyFormat } from "./history-format.ts";
import { quorumFormat } from "./quorum-format.ts";
import { transcriptFormat } from "./transcript/transcript-format.ts";

export const formats: readonly CaseFormat[] = [quorumFormat, configurationFormat, transcriptFormat, historyFormat];
