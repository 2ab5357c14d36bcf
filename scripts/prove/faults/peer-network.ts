/**
 * @module
 * Simulates the network between nodes with a TCP proxy in front of each raft port. Any direction of any pair can be
 * cut. A cut drops no data: bytes in flight arrive after healing, or their connection is reset.
 *
 * Each node dials its peers to send, so a connection is one direction. Its first frame, the handshake, identifies the
 * sender.
 */

import { decodeUntrusted } from "../../../src/base/cbor/codec.ts";
import { FaultProxy, type ProxyConnection } from "../../stage/fault-proxy.ts";

export interface Direction {
  readonly from: string;
  readonly to: string;
}

/** What happens to cut connections when the network heals. */
export type Healing = "resume" | "reset";

const handshakeBytesMax = 4_096;
const handshakeLimits = { depthMax: 2, itemsMax: 32, textBytesMax: 1_024 };

export class PeerNetwork {
  readonly #proxies: FaultProxy[] = [];
  /** The direction of each connection whose handshake has been read. */
  readonly #connections = new Map<ProxyConnection, string>();
  #cut: ReadonlySet<string> = new Set();

  /** Starts a proxy for node `to`, and resolves with the port that its peers must dial. */
  async addProxy(to: string, targetPort: number): Promise<number> {
    const proxy = await FaultProxy.listen({ onConnection: (connection) => this.#identify(connection, to) }, targetPort);
    this.#proxies.push(proxy);
    return proxy.port;
  }

  /** Blocks these directions and opens all others. */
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

/** The sender's id. A handshake is a four-byte length and a CBOR array, whose fourth item is that id. */
function dialerOf(received: Buffer): string {
  if (received.length < 4) return "unknown yet";
  const length = received.readUInt32BE(0);
  if (length > handshakeBytesMax) return "nobody";
  if (received.length < 4 + length) return "unknown yet";
  try {
    const handshake = decodeUntrusted(received.subarray(4, 4 + length), handshakeLimits);
    return Array.isArray(handshake) && typeof handshake[3] === "string" ? handshake[3] : "nobody";
  } catch {
    return "nobody"; // Not a handshake.
  }
}

function nameOf({ from, to }: Direction): string {
  return `${from}>${to}`;
}
