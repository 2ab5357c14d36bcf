/**
 * @module
 * Mocha's root hooks (.mocharc.json). In a parallel run they surround each file, otherwise the whole run.
 */

import { AsyncLocalStorage } from "node:async_hooks";
import { inspect } from "node:util";
import fc from "fast-check";
import type { Context, RootHookObject, Suite } from "mocha";
import { testSeed } from "./host/seed.ts";
import { recordWarnings, takeUnexpectedWarnings } from "./warnings.ts";

let currentTest = "";

recordWarnings(() => currentTest);

fc.configureGlobal({ seed: testSeed });

/**
 * A task's run that a test never ends leaves its storage enabled. Before Node 24, that would slow every promise of all
 * later files in this process.
 */
const usedStorages = new Set<AsyncLocalStorage<unknown>>();
AsyncLocalStorage.prototype.run = new Proxy(Reflect.get(AsyncLocalStorage.prototype, "run"), {
  apply(run, storage: AsyncLocalStorage<unknown>, args): unknown {
    usedStorages.add(storage);
    return Reflect.apply(run, storage, args);
  },
});

export const mochaHooks: RootHookObject = {
  beforeAll(this: Context): void {
    // Mocha ignores these, and removes all listeners after each file of a parallel run.
    process.on("unhandledRejection", (reason) => process.emitWarning(inspect(reason), "UnhandledRejection"));
    const root = this.runnable().parent;
    if (process.env["TEST_ORDER"] === "reverse" && root !== undefined) reverse(root);
  },

  beforeEach(this: Context): void {
    currentTest = this.currentTest?.fullTitle() ?? "";
  },

  // Not after each test: if that hook fails, mocha drops the remaining tests.
  async afterAll(): Promise<void> {
    for (const storage of usedStorages) storage.disable();
    usedStorages.clear();
    const warnings = await takeUnexpectedWarnings();
    if (warnings.length > 0) throw new Error(`unexpected process warnings:\n${warnings.join("\n")}`);
  },
};

function reverse(suite: Suite): void {
  suite.tests.reverse();
  suite.suites.reverse();
  for (const child of suite.suites) reverse(child);
}
