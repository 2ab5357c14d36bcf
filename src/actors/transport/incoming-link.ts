/**
 * @module
 * An accepted connection on which a peer sends its messages. This node writes only receipts to it.
 */

import type { Socket } from "node:net";
import { decodeUntrusted } from "../../base/cbor/codec.ts";
import type { PeerContact } from "../../raft/input.ts";
import type { NodeId } from "../../raft/types.ts";
import { parseListField } from "../../storage/format/field.ts";
import type { LinkContext, PeerProcess } from "./link-context.ts";
import { PeerFrameReader } from "./wire/frame.ts";
import type { LinkLimits } from "./wire/limits.ts";
import { type PeerMessage, parsePeerMessage } from "./wire/message-parser.ts";
import { orProtocolError, PeerProtocolError } from "./wire/protocol-error.ts";
import { encodeReceipt, type Receipt } from "./wire/receipt.ts";

/** The limit for receipts that the peer has not read. A healthy peer never reaches it. */
const unreadBytesMax = 4096;

/** The messages of one frame. Throws `CodecError` and `PeerProtocolError`. */
export function parseFrame(
  frame: Uint8Array,
  from: NodeId,
  context: { readonly limits: LinkLimits; readonly localNode: { readonly nodeId: NodeId } },
): readonly PeerMessage[] {
  const link = { from, to: context.localNode.nodeId };
  const wires = parseListField(decodeUntrusted(frame, context.limits.codec), "frame");
  return wires.map((wire) => parsePeerMessage(wire, link, context.limits));
}

export class IncomingLink {
  readonly sender: PeerProcess;
  /** The address that the peer advertised in its handshake. */
  readonly raftAddr: string;
  readonly #socket: Socket;
  readonly #context: LinkContext;
  readonly #reader: PeerFrameReader;
  #receivedAtMs: number = performance.now();
  /** When bytes last arrived; null before the first. Unlike `#receivedAtMs`, no pause or cut advances it. */
  #arrivedAtMs: number | null = null;
  /** When the first bytes of the incomplete frame arrived; null between frames. */
  #partialSinceMs: number | null = null;
  /** When the last receipt for a ping or for messages was written. */
  #respondedAtMs: number = performance.now();
  #isClosedLocally = false;

  /** `onClosed` is called once, whichever side closes the connection. */
  constructor(
    { sender, raftAddr }: { readonly sender: PeerProcess; readonly raftAddr: string },
    socket: Socket,
    context: LinkContext,
    onClosed: (link: IncomingLink) => void,
  ) {
    this.sender = sender;
    this.raftAddr = raftAddr;
    this.#socket = socket;
    this.#context = context;
    this.#reader = new PeerFrameReader(context.limits.frameBytesMax);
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

  /**
   * The contact that a receipt from this peer shows, if a frame is partial in either direction. The receipt proves only
   * that the outgoing connection works, so the contact dates from the last bytes on this one.
   */
  contactFrom({ cause, term }: Receipt): PeerContact | null {
    const nowMs = performance.now();
    if (term === 0 || this.#arrivedAtMs === null || (cause === "ping" && !this.#isPartialContact(nowMs))) return null;
    const { nodeId: peer, incarnation } = this.sender;
    return { kind: "peerContact", peer, incarnation, term, ageMs: nowMs - this.#arrivedAtMs };
  }

  sendReceipt(receipt: Receipt): void {
    // A peer that has sent nothing yet may still be reading the response to its handshake.
    if (this.#arrivedAtMs === null || this.#context.isCutTo(this.from)) return;
    if (this.#socket.writableLength > unreadBytesMax) {
      this.close();
    } else {
      this.#socket.write(encodeReceipt(receipt));
    }
  }

  /** Closes the connection without reporting a disconnect. */
  close(): void {
    this.#isClosedLocally = true;
    this.#socket.destroy();
  }

  #onChunk(chunk: Buffer): void {
    const nowMs = performance.now();
    this.#receivedAtMs = nowMs;
    const isDropped = this.#context.isCutFrom(this.from);
    let hasPing = false;
    const messages = orProtocolError("messageMalformed", () => {
      const frames = this.#reader.push(chunk);
      if (frames.length > 0) this.#partialSinceMs = null;
      if (!this.#reader.isBetweenFrames) this.#partialSinceMs ??= nowMs;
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
    if (isDropped) return;
    this.#arrivedAtMs = nowMs;
    this.#reportProgress(nowMs, hasPing);
    if (hasPing) this.#respondToPing(nowMs);
    if (messages.length === 0) return;
    this.#context.counters.messagesReceived += messages.length;
    this.#context.deliver(this.sender, messages);
  }

  #isPartialContact(nowMs: number): boolean {
    return this.#partialSinceMs !== null && nowMs - this.#partialSinceMs < this.#context.limits.partialContactMs;
  }

  /** Sends frequent receipts while they count as contact. Otherwise, they only stand in for an overdue ping's. */
  #reportProgress(nowMs: number, hasPing: boolean): void {
    const { receiptIntervalMs, pingIntervalMs } = this.#context.limits;
    const isContact = this.#isPartialContact(nowMs);
    const waitedMs = nowMs - this.#respondedAtMs;
    const isDue = isContact ? waitedMs >= receiptIntervalMs : !hasPing && waitedMs >= 2 * pingIntervalMs;
    if (!isDue) return;
    this.#respondedAtMs = nowMs;
    if (isContact) this.#context.onPartialFrame(this.from);
    this.sendReceipt({ cause: "messages", term: isContact ? this.#context.contactTerm(this.from) : 0 });
  }

  #respondToPing(nowMs: number): void {
    this.#respondedAtMs = nowMs;
    this.#context.onPing(this.from);
    this.sendReceipt({ cause: "ping", term: this.#context.contactTerm(this.from) });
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
