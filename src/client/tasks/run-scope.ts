/**
 * @module
 * Tells whether the current code was called by a task's `run`. Beyond the first `await`, that takes the platform's
 * AsyncLocalStorage, which browsers lack.
 */

interface Scope {
  readonly owner: object;
  isRunning: boolean;
}

interface Storage {
  run<T>(scope: Scope, callback: () => T): T;
  getStore(): Scope | undefined;
  disable?(): void;
}

interface Platform {
  readonly process?: {
    readonly getBuiltinModule?: (name: string) => { readonly AsyncLocalStorage?: new () => Storage } | undefined;
  };
}

let storage: Storage | undefined;
let running = 0;

/** Calls `callback`, and awaits its result. */
export async function runAs(owner: object, callback: () => unknown): Promise<void> {
  storage ??= createStorage();
  const scope = { owner, isRunning: true };
  running += 1;
  try {
    await storage.run(scope, callback);
  } finally {
    scope.isRunning = false;
    running -= 1;
    // Before Node 24, an enabled storage slows every promise of the process. The next `run` enables it again.
    if (running === 0) storage.disable?.();
  }
}

/** Calls `callback` outside any task's scope. A shared connection's events inherit the scope that opened it. */
export function runUnscoped<T>(callback: () => T): T {
  if (storage?.getStore() === undefined) return callback();
  return storage.run({ owner: {}, isRunning: false }, callback);
}

/** Whether a callback of `owner` that has not finished yet led to this call. */
export function isCalledBy(owner: object): boolean {
  const scope = storage?.getStore();
  return scope?.owner === owner && scope.isRunning;
}

function createStorage(): Storage {
  const AsyncLocalStorage = (globalThis as Platform).process?.getBuiltinModule?.("async_hooks")?.AsyncLocalStorage;
  if (AsyncLocalStorage !== undefined) {
    // Some runtimes, such as Cloudflare Workers, throw in `disable`.
    const native = new AsyncLocalStorage();
    try {
      native.disable?.();
      return native;
    } catch {
      return { run: (scope, callback) => native.run(scope, callback), getStore: () => native.getStore() };
    }
  }
  let current: Scope | undefined;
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
