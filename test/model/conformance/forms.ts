/**
 * @module
 * The supported case formats. A new one is registered only here.
 */

import { configurationFormat } from "./configuration-form.ts";
import type { CaseFormat } from "./form.ts";
import { historyFormat } from "./history-form.ts";
import { quorumFormat } from "./quorum-form.ts";
import { transcriptFormat } from "./transcript/transcript-form.ts";

export const formats: readonly CaseFormat[] = [quorumFormat, configurationFormat, transcriptFormat, historyFormat];
