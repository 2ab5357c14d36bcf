/**
 * @module
 * A command's progress line on stderr. It appears only on a terminal, after a second, and below all other output.
 */

import { withProgress } from "../../cluster/launch/progress.ts";

/** The text that a terminal shows during a slow command. Empty text shows nothing. */
export interface ProgressText {
  text: string;
}

/** Shows `text` while `work` runs. `work` may replace the text. */
export function withProgressText<Result>(
  text: string,
  work: (progress: ProgressText) => Promise<Result>,
): Promise<Result> {
  const progress = { text };
  return withProgress(
    () => progress.text,
    () => work(progress),
  );
}
