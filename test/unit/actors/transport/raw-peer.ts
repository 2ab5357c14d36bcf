/**
 * @module
 * A peer that sends raw bytes for a test.
 */

import { once } from "node:events";
import type { Socket } from "node:net";
import { PeerFrameReader } from "../../../../src/actors/transport/wire/frame.ts";
import {
  encodeHandshake,
  type Handshake,
  type HandshakeResponse,
  parseHandshakeResponse,
} from "../../../../src/actors/transport/wire/handshake.ts";
import type { Address } from "../../../../src/base/address/address.ts";
import { socketOf } from "./connection-modes.ts";

const open: Socket[] = [];

export class RawPeer {
  readonly socket: Socket;
  readonly #raw: Socket;
  readonly #frames: Uint8Array[] = [];
  #closed = false;
  #wake: () => void = () => undefined;

  /** Over TLS, it has the certificate of `id`. */
  constructor(address: Address, id = "n2") {
    const { socket, raw } = socketOf(id, address);
    this.socket = socket;
    this.#raw = raw;
    open.push(this.socket);
    const reader = new PeerFrameReader(2 ** 24);
    this.socket.on("error", () => undefined);
    this.socket.on("data", (chunk: Buffer) => {
      this.#frames.push(...reader.push(chunk));
      this.#wake();
    });
    this.socket.on("close", () => {
      this.#closed = true;
      this.#wake();
    });
  }

  /** The next frame, or undefined once the other side has closed. */
  async frame(): Promise<Uint8Array | undefined> {
    for (;;) {
      const frame = this.#frames.shift();
      if (frame !== undefined || this.#closed) return frame;
      await new Promise<void>((resolve) => {
        this.#wake = resolve;
      });
    }
  }

  async hello(hello: Handshake): Promise<HandshakeResponse> {
    this.socket.write(encodeHandshake(hello));
    const frame = await this.frame();
    if (frame === undefined) throw new Error("closed without an answer");
    return parseHandshakeResponse(frame);
  }

  /** Resets the connection, like a process that dies with unread data. */
  reset(): void {
    this.#raw.resetAndDestroy();
  }

  async closed(): Promise<void> {
    if (!this.#closed) await once(this.socket, "close");
  }
}

/** A connection whose handshake was accepted. */
export async function acceptedPeer(address: Address, hello: Partial<Handshake> = {}): Promise<RawPeer> {
  const peer = new RawPeer(address, hello.from);
  const response = await peer.hello({ ...validHandshake, ...hello });
  if (!response.accepted) throw new Error(`refused: ${response.detail}`);
  return peer;
}

/** From n2 to n1 of cluster c1; it cannot be dialled back. */
export const validHandshake: Handshake = {
  clusterId: "c1",
  from: "n2",
  to: "n1",
  incarnation: "inc-n2",
  purpose: "messages",
  raftAddr: "",
  voteHoldMs: 0,
  clusterVersionMax: 1,
  clusterVersion: 1,
};

export function closeRawPeers(): void {
  for (const socket of open.splice(0)) socket.destroy();
}
