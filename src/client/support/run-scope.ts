/**
 * @module
 * Tells whether the current code was called by a callback of the program, such as a task's `run`. Beyond the first
 * `await`, that takes the platform's AsyncLocalStorage, which browsers lack.
 */

import { type AsyncStorage, asyncHooks } from "../../base/async/context.ts";

interface Scope<Owner> {
  readonly owner: Owner;
  isRunning: boolean;
}

export class RunScopes<Owner> {
  #storage: AsyncStorage<Scope<Owner>> | undefined;

  /** The owner of the innermost callback that led to this call, unless that callback has finished. */
  get current(): Owner | undefined {
    const scope = this.#storage?.getStore();
    return scope?.isRunning === true ? scope.owner : undefined;
  }

  /** Calls `callback`, and awaits its result. */
  async runAs<T>(owner: Owner, callback: () => T): Promise<Awaited<T>> {
    this.#storage ??= createStorage();
    const scope = { owner, isRunning: true };
    try {
      return await this.#storage.run(scope, callback);
    } finally {
      scope.isRunning = false;
    }
  }
}

function createStorage<Store>(): AsyncStorage<Store> {
  const { AsyncLocalStorage } = asyncHooks;
  if (AsyncLocalStorage !== undefined) return new AsyncLocalStorage<Store>();
  let current: Store | undefined;
  return {
    getStore: () => current,
    run: (scope, callback) => {
      const outer = current;
      current = scope;
      try {
        return callback();
      } finally {
        current = outer;
      }
    },
  };
}
