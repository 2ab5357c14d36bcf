/**
 * @module
 * Tells whether the current code was called by a callback of the program, such as a task's `run`. Beyond the first
 * `await`, that takes the platform's AsyncLocalStorage, which browsers lack.
 */

import { type AsyncStorage, asyncHooks } from "./async-context.ts";

interface Scope<Owner> {
  readonly owner: Owner;
  isRunning: boolean;
}

export class RunScopes<Owner> {
  #storage: AsyncStorage<Scope<Owner>> | undefined;
  #running = 0;

  /** The owner of the innermost callback that led to this call, unless that callback has finished. */
  get current(): Owner | undefined {
    const scope = this.#storage?.getStore();
    return scope?.isRunning === true ? scope.owner : undefined;
  }

  /** Calls `callback`, and awaits its result. */
  async runAs<T>(owner: Owner, callback: () => T): Promise<Awaited<T>> {
    this.#storage ??= createStorage();
    const scope = { owner, isRunning: true };
    this.#running += 1;
    try {
      return await this.#storage.run(scope, callback);
    } finally {
      scope.isRunning = false;
      this.#running -= 1;
      // Before Node 24, an enabled storage slows every promise of the process. The next `run` enables it again.
      if (this.#running === 0) this.#storage.disable?.();
    }
  }
}

function createStorage<Store>(): AsyncStorage<Store> {
  const { AsyncLocalStorage } = asyncHooks;
  if (AsyncLocalStorage !== undefined) {
    // Some runtimes, such as Cloudflare Workers, throw in `disable`.
    const native = new AsyncLocalStorage<Store>();
    try {
      native.disable?.();
      return native;
    } catch {
      return { run: (scope, callback) => native.run(scope, callback), getStore: () => native.getStore() };
    }
  }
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
