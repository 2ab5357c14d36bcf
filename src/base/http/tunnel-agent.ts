/**
 * @module
 * An HTTPS agent whose tunnels through a proxy open in time, or fail.
 *
 * Node.js gives a request its socket only after the TLS handshake inside the tunnel. Neither an abort nor the option
 * `timeout` ends that handshake, so one that hangs would keep its request, and the process, for ever.
 */

import { Agent, type RequestOptions } from "node:https";
import type { Duplex } from "node:stream";

/** For the connection to the proxy, its response and the handshake together. */
export const tunnelMsMax = 20_000;

export class TunnelAgent extends Agent {
  override createConnection(
    options: RequestOptions,
    onOpen?: (error: Error | null, socket: Duplex) => void,
  ): Duplex | null | undefined {
    const socket = super.createConnection(options, (error, opened) => {
      clearTimeout(timer);
      onOpen?.(error, opened);
    });
    const timer = setTimeout(() => {
      // A host in NO_PROXY gets no tunnel and no callback: its socket joins the pool at once.
      if (socket && !this.#has(socket)) socket.destroy(timeoutError());
    }, tunnelMsMax).unref();
    return socket?.once("close", () => clearTimeout(timer));
  }

  #has(socket: Duplex): boolean {
    return [this.sockets, this.freeSockets].flatMap(Object.values).flat().includes(socket);
  }
}

function timeoutError(): Error {
  const message = `the tunnel through the proxy did not open within ${tunnelMsMax / 1000} s`;
  return Object.assign(new Error(message), { code: "ETIMEDOUT" });
}
