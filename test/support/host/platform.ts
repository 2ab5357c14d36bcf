/**
 * @module
 * For tests that depend on the operating system.
 */

import { afterEach, beforeEach, type Context } from "mocha";

/** Skips the test, and prints why. */
export function skip(test: Context, reason: string): never {
  process.stdout.write(`    skipped: ${reason}\n`);
  return test.skip();
}

/** Skips the test on Windows, and prints what that system lacks. */
export function skipOnWindows(test: Context, lacked: string): void {
  if (process.platform === "win32") skip(test, `Windows has no ${lacked}`);
}

/** Only administrators, and users in developer mode, may create them. */
export const symbolicLinks = "symbolic links without a privilege";

/** `process.platform` is "win32" during each test of the enclosing `describe`. */
export function simulateWindows(): void {
  const { platform } = process;
  beforeEach(() => void Object.defineProperty(process, "platform", { value: "win32" }));
  afterEach(() => void Object.defineProperty(process, "platform", { value: platform }));
}
