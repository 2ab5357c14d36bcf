/**
 * @module
 * Gives Comlink a port without the port's `addEventListener`. Newer versions of Node.js create a `MessageEvent` for such
 * a listener by loading undici, which costs each thread memory.
 */

import type { MessagePort } from "node:worker_threads";
import type { Endpoint } from "comlink";

type Listener = (event: { readonly data: unknown }) => void;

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
