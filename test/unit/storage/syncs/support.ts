/**
 * @module
 * A directory for each test, and the file calls in it.
 */

import { join } from "node:path";
import { beforeEach } from "mocha";
import { fileCallsOf } from "../../../support/host/file-calls.ts";
import { skipOnWindows } from "../../../support/host/platform.ts";
import { temporaryDirectory } from "../../../support/host/temporary.ts";
import { cleansUp } from "../state/support.ts";

export interface RecordedDirectory {
  readonly at: (name?: string) => string;
  readonly callsOf: (call: () => unknown) => Promise<readonly string[]>;
}

/** Call inside a `describe`. */
export function recordedDirectory(): RecordedDirectory {
  let root = "";
  cleansUp();
  beforeEach(async function () {
    skipOnWindows(this, "sync of directories");
    root = temporaryDirectory();
  });
  return { at: (name = "") => join(root, name), callsOf: (call) => fileCallsOf(root, call) };
}
