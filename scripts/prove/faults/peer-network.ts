/**
 * @module
 * The network between nodes, as far as a TCP proxy before each raft port can play it: any direction of any pair can
 * be cut. A cut loses nothing by itself: what was under way arrives when it heals, or its connection is reset.
 *
 * Each node dials each other for what it has to say, so a connection is a direction; its first frame, the hello, says
 * who dials.
 */

import { decodeUntrusted } from "../../../src/base/cbor/codec.ts";
import { FaultProxy, type ProxyConnection } from "../../stage/fault-proxy.ts";

export interface Direction {
  readonly from: string;
  readonly to: string;
}

/** What becomes of the connections that were cut. */
export type Healing = "resume" | "reset";

const helloBytesMax = 4_096;
const helloLimits = { depthMax: 2, itemsMax: 32, textBytesMax: 1_024 };

export class PeerNetwork {
  readonly #proxies: FaultProxy[] = [];
  /** The direction of each connection whose handshake has been read. */
  readonly #connections = new Map<ProxyConnection, string>();
  #cut: ReadonlySet<string> = new Set();

  /** Resolves with the port at which the peers of node `to` reach it. */
  async before(to: string, targetPort: number): Promise<number> {
    const proxy = await FaultProxy.listen({ onConnection: (connection) => this.#identify(connection, to) }, targetPort);
    this.#proxies.push(proxy);
    return proxy.port;
  }

  /** From now on nothing passes in these directions, and in all others everything. */
  cut(directions: readonly Direction[]): void {
    this.#cut = new Set(directions.map(nameOf));
    for (const [connection, direction] of this.#connections) {
      if (this.#cut.has(direction)) connection.hold();
      else connection.open();
    }
  }

  heal(healing: Healing): void {
    for (const [{ client }, direction] of this.#connections) {
      if (healing === "reset" && this.#cut.has(direction)) client.destroy();
    }
    this.cut([]);
  }

  async close(): Promise<void> {
    await Promise.all(this.#proxies.map((proxy) => proxy.close()));
  }

  #identify(connection: ProxyConnection, to: string): void {
    const { client } = connection;
    let received: Buffer = Buffer.alloc(0);
    const onData = (chunk: Buffer): void => {
      received = Buffer.concat([received, chunk]);
      const from = dialerOf(received);
      if (from === "unknown yet") return;
      if (from === "nobody") return void client.destroy();
      client.off("data", onData).pause().unshift(received);
      const direction = nameOf({ from, to });
      this.#connections.set(connection, direction);
      client.once("close", () => this.#connections.delete(connection));
      if (!this.#cut.has(direction)) connection.open();
    };
    client.on("data", onData);
  }
}

/** Who says hello: a frame of four bytes of length and a CBOR list, the dialer its fourth item. */
function dialerOf(heard: Buffer): string {
  if (heard.length < 4) return "unknown yet";
  const length = heard.readUInt32BE(0);
  if (length > helloBytesMax) return "nobody";
  if (heard.length < 4 + length) return "unknown yet";
  try {
    const hello = decodeUntrusted(heard.subarray(4, 4 + length), helloLimits);
    return Array.isArray(hello) && typeof hello[3] === "string" ? hello[3] : "nobody";
  } catch {
    return "nobody"; // Not a hello: there is nobody to pass on.
  }
}

function nameOf({ from, to }: Direction): string {
  return `${from}>${to}`;
}
