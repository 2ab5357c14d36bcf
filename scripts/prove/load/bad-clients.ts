/**
 * @module
 * Deliberately slow clients: they never read, send one byte at a time, or send nothing.
 */

import { connect, type Socket } from "node:net";

const trickleMs = 200;

export class BadClients {
  readonly #sockets: Socket[] = [];
  readonly #timers: NodeJS.Timeout[] = [];

  /** Opens `each` clients of each kind, round-robin over the addresses. The slow readers request `path` repeatedly. */
  constructor(addresses: readonly { readonly host: string; readonly port: number }[], each: number, path: string) {
    for (let number = 0; number < each; number++) {
      const address = addresses[number % addresses.length];
      if (address === undefined) return;
      const [reader, writer] = [this.#open(address), this.#open(address)];
      this.#open(address); // An idle connection that never sends.
      reader.pause();
      for (let request = 0; request < 4; request++) reader.write(`GET ${path} HTTP/1.1\r\nHost: localhost\r\n\r\n`);
      writer.write("PUT /key/slow HTTP/1.1\r\nHost: localhost\r\nContent-Length: 1000\r\n\r\n");
      this.#timers.push(setInterval(() => writer.write("x"), trickleMs));
    }
  }

  close(): void {
    for (const timer of this.#timers) clearInterval(timer);
    for (const socket of this.#sockets) socket.destroy();
  }

  #open(address: { readonly host: string; readonly port: number }): Socket {
    const socket = connect(address);
    socket.on("error", () => undefined);
    this.#sockets.push(socket);
    return socket;
  }
}
