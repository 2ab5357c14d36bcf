/**
 * @module
 * The table of client connections. Beyond the connection limit, a few overflow connections may each send one request.
 * So a full node still responds to probes, and tells all other clients why it rejects them.
 */

import type { Socket } from "node:net";
import type { HttpOptions } from "../exchange/options.ts";
import type { HttpConnection } from "./connection.ts";

type ConnectionsBounds = Pick<HttpOptions, "connectionsMax" | "refusedConnectionsMax">;

/**
 * A connection that sends no request for this long may be evicted when the node is full. An overflow connection is
 * closed then.
 */
const unusedMsMax = 1_000;

export const tooManyConnections = "this node has reached its connection limit";

export class Connections {
  readonly #bounds: ConnectionsBounds;
  readonly #all = new Map<Socket, HttpConnection>();
  /** Connections that have not sent a request yet, oldest first. */
  readonly #unused = new Set<Socket>();
  /** Overflow connections, each with the timer that closes it. */
  readonly #overflow = new Map<Socket, NodeJS.Timeout>();

  constructor(bounds: ConnectionsBounds) {
    this.#bounds = bounds;
  }

  get size(): number {
    return this.#all.size;
  }

  [Symbol.iterator](): IterableIterator<[Socket, HttpConnection]> {
    return this.#all.entries();
  }

  get(socket: Socket): HttpConnection | undefined {
    return this.#all.get(socket);
  }

  add(socket: Socket, connection: HttpConnection): void {
    this.#evictUnused(this.#overflow.size >= this.#bounds.refusedConnectionsMax);
    const isOverflow = this.#isFull;
    this.#all.set(socket, connection);
    this.#unused.add(socket);
    if (isOverflow) this.#addOverflow(socket);
  }

  /** Replaces the socket `before` with its TLS socket `after`. */
  replace(before: Socket, after: Socket): void {
    const connection = this.#all.get(before);
    if (connection === undefined) return;
    const isOverflow = this.#overflow.has(before);
    this.delete(before);
    this.#all.set(after, connection);
    this.#unused.add(after);
    if (isOverflow) this.#addOverflow(after);
  }

  delete(socket: Socket): void {
    clearTimeout(this.#overflow.get(socket));
    this.#overflow.delete(socket);
    this.#unused.delete(socket);
    this.#all.delete(socket);
  }

  /**
   * Call on a connection's first request. Returns whether it is served: an overflow connection is promoted if a slot is
   * free.
   */
  onFirstRequest(socket: Socket): boolean {
    this.#unused.delete(socket);
    if (!this.#overflow.has(socket)) return true;
    this.#evictUnused(false);
    return this.#promote(socket);
  }

  #addOverflow(socket: Socket): void {
    this.#overflow.set(socket, setTimeout(() => this.#onOverflowTimeout(socket), unusedMsMax).unref());
  }

  get #isFull(): boolean {
    return this.#all.size - this.#overflow.size >= this.#bounds.connectionsMax;
  }

  /** Promotes an overflow connection to a regular one. Returns false if no slot is free. */
  #promote(socket: Socket): boolean {
    if (this.#isFull) return false;
    clearTimeout(this.#overflow.get(socket));
    this.#overflow.delete(socket);
    return true;
  }

  /**
   * Evicts the oldest unused connections (browsers and pools open them in advance), so that they cannot lock out other
   * clients. If the overflow limit is reached too, one is evicted at once, whatever its age.
   */
  #evictUnused(isOverflowFull: boolean): void {
    let atOnce = isOverflowFull;
    for (const oldest of this.#unused) {
      if (!this.#isFull) return;
      const idleMs = this.#all.get(oldest)?.idleMs(performance.now()) ?? 0;
      if (idleMs < unusedMsMax && !atOnce) return;
      atOnce = false;
      this.delete(oldest);
      oldest.destroy();
    }
  }

  #onOverflowTimeout(socket: Socket): void {
    // A connection that has sent a request closes after its response.
    if (!this.#unused.has(socket) || this.#promote(socket)) return;
    if (socket.bytesRead === 0) socket.destroy();
    else this.#all.get(socket)?.reject("OVERLOADED", tooManyConnections);
  }
}
