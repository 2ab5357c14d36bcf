/**
 * @module
 * Abort signals that keep the process alive while they have listeners.
 *
 * Relies on an internal: "undici" in the stack trace of `fetch`. Tested in
 * `test/integration/client/interruptions.test.ts`.
 */

import { isSharedListener, onAbort } from "../../base/async/abort.ts";
import { captureContext } from "../../base/async/context.ts";
import { holdProcess } from "../../base/async/timer.ts";

/**
 * An AbortController whose signal keeps the process alive while it has listeners, as a MessagePort does. Otherwise a
 * program that only waits for the signal would exit, because the work that fires it runs in the background.
 */
export class AwaitedSignal {
  readonly signal: AbortSignal;
  readonly #controller = new AbortController();
  readonly #listeners = new Set<unknown>();
  readonly #inContext = captureContext();
  #ended = false;
  #release: (() => void) | undefined;

  /** `refresh` runs before each read of the signal's state, and may fire it: a blocked program has run no timers. */
  constructor(refresh: () => void) {
    this.signal = this.#controller.signal;
    this.#trackListeners(this.signal);
    refreshBeforeReads(this.signal, refresh);
  }

  /** The listeners run in the asynchronous context in which the signal was made. */
  fire(reason: unknown): void {
    this.retire();
    this.#inContext(() => this.#controller.abort(reason));
  }

  /** Declares that the signal will never fire, so its listeners no longer keep the process alive. */
  retire(): void {
    this.#ended = true;
    this.#listeners.clear();
    this.#onListenersChanged();
  }

  /** Tracks listeners by wrapping the add and remove methods: no platform exposes their number. */
  #trackListeners(signal: AbortSignal): void {
    const add = signal.addEventListener.bind(signal) as EventMethod;
    const remove = signal.removeEventListener.bind(signal) as EventMethod;
    const addEventListener: EventMethod = (type, listener, options) => {
      add(type, listener, options);
      if (type !== "abort" || this.#ended || isRequestListener(listener)) return;
      this.#listeners.add(listener);
      if (typeof options === "object") onAbort(options.signal, () => this.#untrack(listener));
      this.#onListenersChanged();
    };
    const removeEventListener: EventMethod = (type, listener, options) => {
      remove(type, listener, options);
      if (type === "abort") this.#untrack(listener);
    };
    Object.defineProperties(signal, {
      addEventListener: { value: addEventListener, configurable: true, writable: true },
      removeEventListener: { value: removeEventListener, configurable: true, writable: true },
    });
  }

  #untrack(listener: unknown): void {
    this.#listeners.delete(listener);
    this.#onListenersChanged();
  }

  #onListenersChanged(): void {
    if (this.#listeners.size > 0) {
      this.#release ??= holdProcess();
    } else {
      this.#release?.();
      this.#release = undefined;
    }
  }
}

const readState = Symbol("readState");

interface RefreshedSignal {
  [readState](name: "aborted" | "reason"): unknown;
}

/** Shared by all signals. V8 keeps getters in the old generation, so a closure would retain its ended signal there. */
const stateGetters: PropertyDescriptorMap = {
  aborted: getterOf("aborted"),
  reason: getterOf("reason"),
};

function getterOf(name: "aborted" | "reason"): PropertyDescriptor {
  function get(this: RefreshedSignal): unknown {
    return this[readState](name);
  }
  return { get, configurable: true };
}

/** Runs `refresh` before each read of the signal's state. */
export function refreshBeforeReads(signal: AbortSignal, refresh: () => void): void {
  const prototype = Object.getPrototypeOf(signal) as AbortSignal;
  const read = (name: "aborted" | "reason"): unknown => {
    refresh();
    return Reflect.get(prototype, name, signal);
  };
  const throwIfAborted = (): void => {
    if (signal.aborted) throw signal.reason;
  };
  Object.defineProperties(signal, {
    ...stateGetters,
    [readState]: { value: read },
    throwIfAborted: { value: throwIfAborted, configurable: true, writable: true },
  });
}

/**
 * Whether the listener only cancels a request. Such a request keeps the process alive by itself. Node's fetch also
 * leaves its listener behind when it ends, and only the stack trace identifies that listener.
 */
function isRequestListener(listener: unknown): boolean {
  return isSharedListener(listener) || /\bundici\b/.test(new Error("stack probe").stack ?? "");
}

type EventMethod = (
  type: string,
  listener: () => void,
  options?: boolean | { readonly signal?: AbortSignal | undefined },
) => void;
