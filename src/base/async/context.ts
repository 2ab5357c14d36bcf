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
  // With `--no-async-context-frame`, `enterWith` changes the current resource, so each callback gets its own.
  return (callback) => captured.runInAsyncScope(() => new AsyncResource("Balsa").runInAsyncScope(callback));
}

/** Returns a function that calls `callback` in the context of this call. */
export function bindContext<Values extends unknown[], T>(callback: (...values: Values) => T): (...values: Values) => T {
  const runInContext = captureContext();
  return (...values) => runInContext(() => callback(...values));
}

interface TraceContext {
  getValue(key: symbol): unknown;
  deleteValue(key: symbol): TraceContext;
}

/** What `@opentelemetry/api` registers, so that all its copies in a process share one context. */
interface OpenTelemetry {
  readonly context?: { active(): TraceContext; with<T>(context: TraceContext, callback: () => T): T };
}

const openTelemetryKey = Symbol.for("opentelemetry.js.api.1");
const spanKey = Symbol.for("OpenTelemetry Context Key SPAN");

/** Calls `start` in the current context, without OpenTelemetry's span: background requests would outlast or fail it. */
export function untraced<T>(start: () => T): T {
  return runOrCall((callback) => {
    const manager = (globalThis as { [openTelemetryKey]?: OpenTelemetry })[openTelemetryKey]?.context;
    const active = manager?.active();
    if (manager === undefined || active?.getValue(spanKey) === undefined) return callback();
    return manager.with(active.deleteValue(spanKey), callback);
  }, start);
}

/**
 * Captures the caller's context for background work, which then runs `untraced`. A watch or a lease captures that of its
 * own call. Work that callers share runs in the context in which its client was created, and so acts for none of them.
 */
export function captureForBackground(): RunInContext {
  const runInContext = captureContext();
  return (start) => runOrCall(runInContext, () => untraced(start));
}

/** Calls `start` directly if `run` fails before it, as Cloudflare Workers do for the context of another request. */
function runOrCall<T>(run: RunInContext, start: () => T): T {
  let hasStarted = false;
  try {
    return run(() => {
      hasStarted = true;
      return start();
    });
  } catch (cause) {
    if (hasStarted) throw cause;
    return start();
  }
}

/**
 * Calls `step` until `queue` is empty. The first step serves the caller, and runs in its context. The others serve
 * later callers, and run in `detached`. `onEmpty` is called before anything else can be queued.
 */
export async function drainShared(
  detached: RunInContext,
  queue: readonly unknown[],
  step: () => Promise<void>,
  onEmpty: () => void,
): Promise<void> {
  await step();
  while (queue.length > 0) await detached(step);
  onEmpty();
}
