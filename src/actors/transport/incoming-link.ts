/**
 * @module
 * An accepted connection on which a peer sends its messages. This node writes only ping responses to it.
 */

import type { Socket } from "node:net";
import { decodeUntrusted } from "../../base/cbor/codec.ts";
import type { NodeId } from "../../raft/types.ts";
import { listOf } from "../../storage/format/field.ts";
import type { LinkContext, Sender } from "./link-context.ts";
import { encodeFrame, FrameReader } from "./wire/frame.ts";
import type { LinkLimits } from "./wire/limits.ts";
import { type PeerMessage, parsePeerMessage } from "./wire/message-parser.ts";
import { orProtocolError, PeerProtocolError } from "./wire/protocol-error.ts";

const pongFrame: Uint8Array = encodeFrame([]);

/** The limit for ping responses that the peer has not read. A healthy peer never reaches it. */
const unreadBytesMax = 4096;

/** The messages of one frame. Throws `CodecError` and `PeerProtocolError`. */
export function parseFrame(
  frame: Uint8Array,
  from: NodeId,
  context: { readonly limits: LinkLimits; readonly localNode: { readonly nodeId: NodeId } },
): readonly PeerMessage[] {
  const link = { from, to: context.localNode.nodeId };
  const wires = listOf(decodeUntrusted(frame, context.limits.codec), "frame");
  return wires.map((wire) => parsePeerMessage(wire, link, context.limits));
}

export class IncomingLink {
  readonly sender: Sender;
  /** The address that the peer advertised in its handshake. */
  readonly raftAddr: string;
  readonly #socket: Socket;
  readonly #context: LinkContext;
  readonly #reader: FrameReader;
  #receivedAtMs: number = performance.now();
  #isClosedLocally = false;

  /** `onClosed` is called once, whichever side closes the connection. */
  constructor(
    { sender, raftAddr }: { readonly sender: Sender; readonly raftAddr: string },
    socket: Socket,
    context: LinkContext,
    onClosed: (link: IncomingLink) => void,
  ) {
    this.sender = sender;
    this.raftAddr = raftAddr;
    this.#socket = socket;
    this.#context = context;
    this.#reader = new FrameReader(context.limits.frameBytesMax);
    let reason = "it closed the connection";
    socket.on("error", (error) => {
      reason = error.message;
    });
    socket.on("data", (chunk: Buffer) => this.#onChunk(chunk));
    socket.once("close", () => {
      onClosed(this);
      this.#onClosed(reason);
    });
  }

  get from(): NodeId {
    return this.sender.nodeId;
  }

  /** Whether the peer has sent anything recently. A live peer sends pings regularly. */
  get isAlive(): boolean {
    return performance.now() - this.#receivedAtMs < 2 * this.#context.limits.pingIntervalMs;
  }

  get isPaused(): boolean {
    return this.#socket.isPaused();
  }

  /** Stops reading from the socket. The peer's send queue then fills, and it drops messages. */
  pause(): void {
    this.#socket.pause();
  }

  resume(): void {
    this.#receivedAtMs = performance.now();
    this.#socket.resume();
  }

  /** Closes a connection that has been idle for too long. A live peer sends pings. */
  tick(nowMs: number, resumedAfterPause: boolean): void {
    if (resumedAfterPause || this.isPaused || this.#context.isCut(this.from)) this.#receivedAtMs = nowMs;
    if (nowMs - this.#receivedAtMs >= this.#context.limits.incomingIdleMs) this.close();
  }

  /** Closes the connection without reporting a disconnect. */
  close(): void {
    this.#isClosedLocally = true;
    this.#socket.destroy();
  }

  #onChunk(chunk: Buffer): void {
    this.#receivedAtMs = performance.now();
    const isDropped = this.#context.isCutFrom(this.from);
    let hasPing = false;
    const messages = orProtocolError("messageMalformed", () => {
      const frames = this.#reader.push(chunk);
      if (isDropped) return [];
      const parsed: PeerMessage[] = [];
      for (const frame of frames) {
        const inFrame = parseFrame(frame, this.from, this.#context);
        if (inFrame.length === 0) hasPing = true;
        for (const message of inFrame) parsed.push(message);
      }
      return parsed;
    });
    if (messages instanceof PeerProtocolError) {
      this.#onViolation(messages);
      return;
    }
    if (hasPing) this.#respondToPing();
    if (messages.length === 0) return;
    this.#context.counters.messagesReceived += messages.length;
    this.#context.deliver(this.sender, messages);
  }

  #respondToPing(): void {
    this.#context.onPing(this.from);
    if (this.#context.isCutTo(this.from)) return;
    if (this.#socket.writableLength > unreadBytesMax) {
      this.close();
    } else {
      this.#socket.write(pongFrame);
    }
  }

  #onViolation({ code, message: detail }: PeerProtocolError): void {
    const { counters, log } = this.#context;
    counters.protocolErrors += 1;
    const message = `the connection from peer ${this.from} is closed because it broke the protocol (${code}): ${detail}`;
    log.write("warn", `violation ${this.from} ${code}`, message, { peer: this.from, code });
    this.close();
  }

  #onClosed(reason: string): void {
    if (this.#isClosedLocally || this.#context.isCut(this.from)) return;
    const { log } = this.#context;
    const where = this.#reader.isBetweenFrames ? "" : ", in the middle of a frame";
    const message = `the connection from peer ${this.from} ended${where}: ${reason}`;
    log.write("info", `ended from ${this.from}`, message, { peer: this.from });
    this.#context.disconnected(this.from);
  }
}
