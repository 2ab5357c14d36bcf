/**
 * @module
 * An accepted connection on which a leader sends its snapshot (Figure 13, receiver), one chunk at a time.
 */

import type { Socket } from "node:net";
import { messageOf } from "../../base/errors/caught.ts";
import type { InstallSnapshotRequest } from "../../raft/message.ts";
import type { NodeId } from "../../raft/types.ts";
import type { LinkContext, PeerProcess } from "./link-context.ts";
import {
  encodeSnapshotAck,
  parseSnapshotChunk,
  parseSnapshotHeader,
  type SnapshotAck,
  type SnapshotChunkFrame,
} from "./snapshot-frame.ts";
import { PeerFrameReader } from "./wire/frame.ts";
import { orProtocolError, PeerProtocolError } from "./wire/protocol-error.ts";

/** Stores a chunk. For the last one, it resolves once the whole snapshot is verified and durable. */
export type OnSnapshotChunk = (
  from: NodeId,
  message: InstallSnapshotRequest,
  offset: number,
  bytes: Uint8Array,
  last: boolean,
) => Promise<SnapshotAck>;

export class SnapshotReceiver {
  readonly sender: PeerProcess;
  readonly #socket: Socket;
  readonly #context: LinkContext;
  readonly #onChunk: OnSnapshotChunk;
  readonly #reader: PeerFrameReader;
  #message: InstallSnapshotRequest | null = null;
  /** Set while a chunk is being stored. The sender must wait for its acknowledgement. */
  #busy = false;
  #progressAtMs: number = performance.now();
  #reportedAtMs: number = performance.now();

  constructor(
    sender: PeerProcess,
    socket: Socket,
    context: LinkContext,
    onChunk: OnSnapshotChunk,
    onClosed: (receiver: SnapshotReceiver) => void,
  ) {
    this.sender = sender;
    this.#socket = socket;
    this.#context = context;
    this.#onChunk = onChunk;
    this.#reader = new PeerFrameReader(context.limits.frameBytesMax);
    socket.on("error", () => undefined);
    socket.on("data", (chunk: Buffer) => this.#onBytes(chunk));
    socket.once("close", () => onClosed(this));
  }

  get from(): NodeId {
    return this.sender.nodeId;
  }

  tick(nowMs: number, resumedAfterPause: boolean): void {
    if (resumedAfterPause || this.#busy) this.#progressAtMs = nowMs;
    if (nowMs - this.#progressAtMs >= this.#context.limits.snapshotStallMs) this.close();
  }

  close(): void {
    this.#socket.destroy();
  }

  #onBytes(bytes: Buffer): void {
    this.#progressAtMs = performance.now();
    const chunk = orProtocolError("messageMalformed", () => this.#chunkOf(this.#reader.push(bytes)));
    if (chunk instanceof PeerProtocolError) {
      const { counters, log } = this.#context;
      counters.protocolErrors += 1;
      const message = `the snapshot from peer ${this.from} is aborted because the peer broke the protocol (${chunk.code}): ${chunk.message}`;
      log.write("warn", `snapshot from ${this.from}`, message, { peer: this.from, code: chunk.code });
      this.close();
    } else if (chunk !== undefined && this.#message !== null) {
      void this.#store(this.#message, chunk);
    } else if (this.#progressAtMs - this.#reportedAtMs >= this.#context.limits.receiptIntervalMs) {
      this.#reportedAtMs = this.#progressAtMs;
      this.#context.onPartialChunk(this.from);
    }
  }

  /** The header may come together with the first chunk; two chunks never do. */
  #chunkOf(frames: readonly Uint8Array[]): SnapshotChunkFrame | undefined {
    let chunk: SnapshotChunkFrame | undefined;
    for (const frame of frames) {
      if (this.#message === null) {
        this.#message = parseSnapshotHeader(frame, this.from, this.#context);
      } else if (this.#busy || chunk !== undefined) {
        throw new PeerProtocolError("frameUnexpected", "a chunk arrived before the previous one was acknowledged");
      } else {
        chunk = parseSnapshotChunk(frame, this.#context);
      }
    }
    return chunk;
  }

  async #store(message: InstallSnapshotRequest, { offset, bytes, last }: SnapshotChunkFrame): Promise<void> {
    this.#busy = true;
    const ack = await this.#ackOf(message, { offset, bytes, last });
    this.#busy = false;
    this.#progressAtMs = performance.now();
    if (this.#socket.destroyed) return;
    // The core learns of the snapshot before the sender gets its acknowledgement, and so before another transfer can
    // start.
    if (ack.accepted && last) this.#context.deliver(this.sender, [{ kind: "core", message, entries: undefined }]);
    const frame = encodeSnapshotAck(ack);
    if (ack.accepted && !last) {
      this.#socket.write(frame);
    } else {
      this.#socket.end(frame);
    }
  }

  async #ackOf(message: InstallSnapshotRequest, chunk: SnapshotChunkFrame): Promise<SnapshotAck> {
    try {
      return await this.#onChunk(this.from, message, chunk.offset, chunk.bytes, chunk.last);
    } catch (error) {
      const why = messageOf(error);
      const text = `a chunk of the snapshot from peer ${this.from} could not be stored: ${why}`;
      this.#context.log.write("warn", `snapshot from ${this.from}`, text, { peer: this.from });
      return { offset: chunk.offset, accepted: false };
    }
  }
}
