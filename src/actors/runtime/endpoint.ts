/**
 * @module
 * Gives Comlink a port without the port's `addEventListener`. Newer versions of Node.js create a `MessageEvent` for such
 * a listener by loading undici, which costs each thread memory.
 *
 * Relies on an internal: Comlink draws a call's id synchronously from `Math.random`, which is replaced for that call.
 * Tested in `test/unit/actors/runtime/endpoint.test.ts`.
 */

import type { MessagePort } from "node:worker_threads";
import { type Endpoint, type Remote, wrap } from "comlink";

type Listener = (event: { readonly data: unknown }) => void;

let draws = 0;

/** Comlink's `wrap` for an object of methods. Its calls get unique ids even if a test has replaced `Math.random`. */
export function remoteOf<Methods>(port: MessagePort): Remote<Methods> {
  return new Proxy(wrap<Methods>(endpointOf(port)), {
    get(remote, name): unknown {
      const method: unknown = Reflect.get(remote, name);
      if (typeof method !== "function") return method;
      return (...args: unknown[]) => withUniqueIds((): unknown => Reflect.apply(method, undefined, args));
    },
  });
}

/** Comlink draws a call's id synchronously from `Math.random`. Of two calls with one id, the first never settles. */
function withUniqueIds(call: () => unknown): unknown {
  const original: unknown = Reflect.get(Math, "random");
  // Unlike an assignment, this does not throw if `Math` is frozen.
  Reflect.set(Math, "random", () => ++draws / 2 ** 52);
  try {
    return call();
  } finally {
    Reflect.set(Math, "random", original);
  }
}

/** For a port that has one `wrap` or `expose`, and no other listener. Nothing is transferred. */
export function endpointOf(port: MessagePort): Endpoint {
  let listener: Listener | undefined;
  const receive = (data: unknown): void => listener?.({ data });
  const removeListener = (): void => {
    listener = undefined;
    // Deno's ports lack `removeAllListeners`.
    port.off("message", receive);
  };
  // Comlink retains the port while a proxy lives. Its listener retains unanswered calls, which retain the proxy.
  port.once("close", removeListener);
  return {
    postMessage: (message: unknown) => port.postMessage(message),
    addEventListener: (_type, added: unknown) => {
      listener = added as Listener;
      port.on("message", receive);
    },
    removeEventListener: removeListener,
  };
}
