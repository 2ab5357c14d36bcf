/**
 * @module
 * Who is connected. Beyond the connections that are served, there is room for some guests: each may send one request. So a
 * full node still answers its probes, and tells all others why it refuses them.
 */

import type { Socket } from "node:net";
import type { Connection } from "./connection.ts";

export interface ConnectionsBounds {
  /** Those that are served. */
  readonly connectionsMax: number;
  readonly refusedConnectionsMax: number;
}

/** One that has asked for nothing for so long makes room when there are too many; a guest has to go then. */
const muteMsMax = 1_000;

export const tooManyConnections = "this node has as many connections as it takes";

export class Connections {
  readonly #bounds: ConnectionsBounds;
  readonly #all = new Map<Socket, Connection>();
  /** Those that have not sent a request yet, the oldest first. */
  readonly #mute = new Set<Socket>();
  /** Each with the timer that ends its visit. */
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

  /** TLS has begun on `before`: its connection is `after` from now on. */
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

  /** A first request has come. Gives whether the connection is served: a guest is from now on, if there is room by now. */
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

  /** Gives a guest a place; false when there is none. */
  #serve(guest: Socket): boolean {
    if (this.#isFull) return false;
    clearTimeout(this.#guests.get(guest));
    this.#guests.delete(guest);
    return true;
  }

  /**
   * Connections that ask for nothing (browsers and pools open them in advance) shut nobody out: the oldest make room. If
   * there are as many guests as may be, one of them does so at once.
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
    // One that has asked is gone with its answer.
    if (!this.#mute.has(guest) || this.#serve(guest)) return;
    if (guest.bytesRead === 0) guest.destroy();
    else this.#all.get(guest)?.refuse("OVERLOADED", tooManyConnections);
  }
}
