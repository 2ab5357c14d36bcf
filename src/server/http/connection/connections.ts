/**
 * @module
 * The table of client connections. Beyond the connection limit, a few overflow connections may each send one request.
 * So a full node still responds to probes, and tells all other clients why it rejects them.
 */

import type { Socket } from "node:net";
import type { Connection } from "./connection.ts";

export interface ConnectionsBounds {
  /** The limit for regular connections. */
  readonly connectionsMax: number;
  readonly refusedConnectionsMax: number;
}

/**
 * A connection that sends no request for this long may be evicted when the node is full. An overflow connection is
 * closed then.
 */
const muteMsMax = 1_000;

export const tooManyConnections = "this node has reached its connection limit";

export class Connections {
  readonly #bounds: ConnectionsBounds;
  readonly #all = new Map<Socket, Connection>();
  /** Connections that have not sent a request yet, oldest first. */
  readonly #mute = new Set<Socket>();
  /** Overflow connections, each with the timer that closes it. */
  readonly #guests = new Map<Socket, NodeJS.Timeout>();

  constructor(bounds: ConnectionsBounds) {
    this.#bounds = bounds;
  }

  get size(): number {
    return this.#all.size;
  }

  [Symbol.iterator](): IterableIterator<[Socket, Connection]> {
    return this.#all.entries();
  }

  get(socket: Socket): Connection | undefined {
    return this.#all.get(socket);
  }

  add(socket: Socket, connection: Connection): void {
    this.#makeRoom(this.#guests.size >= this.#bounds.refusedConnectionsMax);
    const isGuest = this.#isFull;
    this.#all.set(socket, connection);
    this.#mute.add(socket);
    if (isGuest) this.#receive(socket);
  }

  /** Replaces the socket `before` with its TLS socket `after`. */
  replace(before: Socket, after: Socket): void {
    const connection = this.#all.get(before);
    if (connection === undefined) return;
    const isGuest = this.#guests.has(before);
    this.delete(before);
    this.#all.set(after, connection);
    this.#mute.add(after);
    if (isGuest) this.#receive(after);
  }

  delete(socket: Socket): void {
    clearTimeout(this.#guests.get(socket));
    this.#guests.delete(socket);
    this.#mute.delete(socket);
    this.#all.delete(socket);
  }

  /**
   * Call on a connection's first request. Returns whether it is served: an overflow connection is promoted if a slot is
   * free.
   */
  onAsked(socket: Socket): boolean {
    this.#mute.delete(socket);
    if (!this.#guests.has(socket)) return true;
    this.#makeRoom(false);
    return this.#serve(socket);
  }

  #receive(guest: Socket): void {
    this.#guests.set(guest, setTimeout(() => this.#endVisit(guest), muteMsMax).unref());
  }

  get #isFull(): boolean {
    return this.#all.size - this.#guests.size >= this.#bounds.connectionsMax;
  }

  /** Promotes an overflow connection to a regular one. Returns false if no slot is free. */
  #serve(guest: Socket): boolean {
    if (this.#isFull) return false;
    clearTimeout(this.#guests.get(guest));
    this.#guests.delete(guest);
    return true;
  }

  /**
   * Evicts the oldest unused connections (browsers and pools open them in advance), so that they cannot lock out other
   * clients. If the overflow limit is reached too, one is evicted at once, whatever its age.
   */
  #makeRoom(isCrowded: boolean): void {
    let atOnce = isCrowded;
    for (const oldest of this.#mute) {
      if (!this.#isFull) return;
      const silentMs = this.#all.get(oldest)?.silentMs(performance.now()) ?? 0;
      if (silentMs < muteMsMax && !atOnce) return;
      atOnce = false;
      this.delete(oldest);
      oldest.destroy();
    }
  }

  #endVisit(guest: Socket): void {
    // A connection that has sent a request closes after its response.
    if (!this.#mute.has(guest) || this.#serve(guest)) return;
    if (guest.bytesRead === 0) guest.destroy();
    else this.#all.get(guest)?.refuse("OVERLOADED", tooManyConnections);
  }
}
