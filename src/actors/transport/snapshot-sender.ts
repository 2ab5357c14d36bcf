/**
 * @module
 * Sends a snapshot over a connection of its own (Figure 13, leader), so that no heartbeat waits behind it.
 */

import type { Socket } from "node:net";
import type { Address } from "../../base/address/address.ts";
import { unlessAborted } from "../../base/async/abort.ts";
import { messageOf } from "../../base/errors/caught.ts";
import type { Message } from "../../raft/message.ts";
import type { NodeId } from "../../raft/types.ts";
import { dial } from "./dial.ts";
import type { LinkContext } from "./link-context.ts";
import { encodeSnapshotChunk, encodeSnapshotHeader, parseSnapshotAck, type SnapshotAck } from "./snapshot-frame.ts";
import { PeerFrameReader } from "./wire/frame.ts";
import { orProtocolError, PeerProtocolError } from "./wire/protocol-error.ts";

export interface SnapshotPart {
  readonly bytes: Uint8Array;
  readonly last: boolean;
}

/** Rejects if the snapshot is gone, which aborts the transfer. */
export type ReadSnapshotPart = (offset: number) => Promise<SnapshotPart>;

/** Lets the owner of a transfer abort it, and report that the peer receives its bytes. */
export class TransferController extends AbortController {
  /** The timeout of the transfer's current wait. */
  timer: NodeJS.Timeout | undefined;

  onProgress(): void {
    this.timer?.refresh();
  }
}

/** Why a transfer ended early. */
class TransferError extends Error {}

/**
 * Sends one snapshot. Resolves with whether the peer has received and verified all of it. Peer failures, network
 * failures and an abort resolve it with false.
 */
export async function streamSnapshot(
  peer: NodeId,
  address: Address,
  message: Message,
  readPart: ReadSnapshotPart,
  context: LinkContext,
  controller: TransferController,
): Promise<boolean> {
  const outcome = await dial(address, context.handshakeFor(peer, "snapshot"), context, controller.signal);
  if (outcome.kind !== "accepted") {
    logFailure(peer, outcome.kind === "failed" ? outcome.reason : outcome.rejection.detail, context);
    return false;
  }
  const transfer = new Transfer(outcome.socket, context, controller);
  try {
    await transfer.run(message, readPart);
    return true;
  } catch (error) {
    logFailure(peer, messageOf(error), context);
    return false;
  } finally {
    transfer.close();
  }
}

function logFailure(peer: NodeId, reason: string, { log }: LinkContext): void {
  log.write("warn", `snapshot to ${peer}`, `the snapshot for peer ${peer} did not arrive: ${reason}`, { peer });
}

class Transfer {
  readonly #socket: Socket;
  readonly #context: LinkContext;
  readonly #reader: PeerFrameReader;
  readonly #controller: TransferController;
  /** Not a promise: each race with a pending promise would keep its chunk until the transfer ends. */
  readonly #ending = new AbortController();
  #onAck: (ack: SnapshotAck) => void = () => undefined;
  readonly #onAbort = (): void => this.#end("aborted");

  constructor(socket: Socket, context: LinkContext, controller: TransferController) {
    const { signal } = controller;
    this.#socket = socket;
    this.#context = context;
    this.#controller = controller;
    this.#reader = new PeerFrameReader(context.limits.handshakeBytesMax);
    socket.on("error", (error) => this.#end(error.message));
    socket.on("close", () => this.#end("the peer closed the connection"));
    socket.on("data", (chunk: Buffer) => this.#onBytes(chunk));
    signal.addEventListener("abort", this.#onAbort);
    if (signal.aborted) this.#onAbort();
  }

  async run(message: Message, readPart: ReadSnapshotPart): Promise<void> {
    const { snapshotStallMs, snapshotFinishMs, frameBytesMax } = this.#context.limits;
    this.#socket.write(encodeSnapshotHeader(message));
    let offset = 0;
    for (;;) {
      const { bytes, last } = await this.#withTimeout(snapshotStallMs, readPart(offset));
      const acknowledged = new Promise<SnapshotAck>((resolve) => {
        this.#onAck = resolve;
      });
      for (const frame of encodeSnapshotChunk({ offset, bytes, last }, frameBytesMax)) this.#socket.write(frame);
      const ack = await this.#withTimeout(last ? snapshotFinishMs : snapshotStallMs, acknowledged);
      if (!ack.accepted) throw new TransferError(`the peer rejected it at byte ${offset}`);
      if (last) return;
      if (ack.offset <= offset) throw new TransferError(`the peer makes no progress at byte ${offset}`);
      offset = ack.offset;
    }
  }

  close(): void {
    this.#controller.signal.removeEventListener("abort", this.#onAbort);
    this.#socket.destroy();
  }

  #end(reason: string): void {
    this.#ending.abort(new TransferError(reason));
  }

  #onBytes(chunk: Buffer): void {
    const ack = orProtocolError("messageMalformed", () => {
      const frame = this.#reader.push(chunk)[0];
      return frame === undefined ? undefined : parseSnapshotAck(frame, this.#context);
    });
    if (ack instanceof PeerProtocolError) {
      this.#end(`it broke the protocol: ${ack.message}`);
    } else if (ack !== undefined) {
      this.#onAck(ack);
    }
  }

  async #withTimeout<T>(timeoutMs: number, work: Promise<T>): Promise<T> {
    this.#controller.timer = setTimeout(() => this.#end(`no progress for ${timeoutMs} ms`), timeoutMs);
    try {
      return await unlessAborted(work, this.#ending.signal);
    } finally {
      clearTimeout(this.#controller.timer);
      this.#controller.timer = undefined;
    }
  }
}
