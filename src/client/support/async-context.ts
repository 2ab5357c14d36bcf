/**
 * @module
 * Keeps the stores of a program's AsyncLocalStorages apart. Callers share connections, timers and batches, whose events
 * would otherwise carry the context of the caller that came first.
 */

interface Resource {
  runInAsyncScope<T>(callback: () => T): T;
}

export interface AsyncStorage<Store> {
  run<T>(store: Store, callback: () => T): T;
  getStore(): Store | undefined;
  disable?(): void;
}

interface AsyncHooks {
  readonly AsyncLocalStorage?: new <Store>() => AsyncStorage<Store>;
  readonly AsyncResource?: new (type: string) => Resource;
}

interface Platform {
  readonly process?: { readonly getBuiltinModule?: (name: string) => AsyncHooks | undefined };
}

export type RunInContext = <T>(callback: () => T) => T;

/** Empty on platforms without `node:async_hooks`, such as browsers. */
export const asyncHooks: AsyncHooks = (globalThis as Platform).process?.getBuiltinModule?.("async_hooks") ?? {};

/** Captures the caller's context. Each callback starts from it, whatever an earlier one has set with `enterWith`. */
export function captureContext(): RunInContext {
  const { AsyncResource } = asyncHooks;
  if (AsyncResource === undefined) return (callback) => callback();
  const captured = new AsyncResource("Balsa");
  // Before Node 24, `enterWith` changes the current resource, so each callback gets its own.
  return (callback) => captured.runInAsyncScope(() => new AsyncResource("Balsa").runInAsyncScope(callback));
}

/** Returns a function that calls `callback` in the context of this call. */
export function bindContext<Values extends unknown[], T>(callback: (...values: Values) => T): (...values: Values) => T {
  const runInContext = captureContext();
  return (...values) => runInContext(() => callback(...values));
}

/** No platform offers an empty context. The nearest is the one in which the program has loaded Balsa. */
const inLoadContext = captureContext();

/**
 * Starts work that callers share, or that outlasts its caller, outside the caller's context. Otherwise its requests
 * would join the caller's trace, and keep the caller's stores in memory.
 */
export function detached<T>(start: () => T): T {
  let hasStarted = false;
  try {
    return inLoadContext(() => {
      hasStarted = true;
      return start();
    });
  } catch (cause) {
    if (hasStarted) throw cause;
    // Cloudflare Workers reject the context of another request, such as the one that has loaded Balsa.
    return start();
  }
}

/**
 * Calls `step` until `queue` is empty. The first step serves the caller, and runs in its context. The others serve
 * later callers, and are detached. `onEmpty` is called before anything else can be queued.
 */
export async function drainShared(
  queue: readonly unknown[],
  step: () => Promise<void>,
  onEmpty: () => void,
): Promise<void> {
  await step();
  while (queue.length > 0) await detached(step);
  onEmpty();
}
