/**
 * @module
 * The I/O around `stepExit`. The blocked main thread polls ingress for the changes, and passes them to a thread that
 * uploads them. So the node can stop, and the final backup can start, before that thread has even loaded.
 */

import { MessageChannel, type MessagePort, receiveMessageOnPort } from "node:worker_threads";
import { realClock } from "../../base/async/clock.ts";
import type { ChangesResult } from "../../base/changes-request.ts";
import type { LogLine } from "../../base/logger.ts";
import type { RunningNode } from "../../cluster/running-node.ts";
import { silenceMsOf } from "../backups/attempts.ts";
import { lastReadMsMax, type Parcel, type ShipEffect } from "../backups/changes/transfer.ts";
import type { BackupsInput, StoreEffect } from "../backups/state.ts";
import { pollTask } from "../offline/task-thread.ts";
import type { UploadRequest, UploadsPlan } from "./run-uploads.ts";

export interface ExitShipper {
  readonly target: Omit<UploadsPlan, "port">;
  /** Null if it has stopped. */
  readonly node: Pick<RunningNode, "pollChanges" | "pollDrain"> | null;
  /** An upload that the exit has interrupted, and whose changes may no longer be readable. */
  readonly unsent: Parcel | null;
  /** Runs `stepExit`, and returns the effects that need the node or the destination. */
  readonly step: (input: BackupsInput) => readonly StoreEffect[];
}

export class ExitShipping {
  readonly #shipper: ExitShipper;
  readonly #write: (line: LogLine) => void;
  readonly #reads = new Map<ShipEffect, () => ChangesResult | null>();
  /** When each upload in flight counts as silent, by its id. */
  readonly #uploads = new Map<number, number>();
  /** To the thread, which starts with the first request. */
  #port: MessagePort | null = null;
  #drain: { readonly hasEnded: () => boolean; readonly giveUpAtMs: number } | null = null;
  #isDrained = false;

  constructor(shipper: ExitShipper, write: (line: LogLine) => void) {
    this.#shipper = shipper;
    this.#write = write;
    this.#step({ kind: "blocked" });
    if (shipper.unsent !== null) this.#send(shipper.unsent);
  }

  /** Call it often while the node serves. Never blocks. */
  poll(): void {
    for (let next = this.#receive(); next !== undefined; next = this.#receive()) this.#step(next);
    if (this.#drain === null) this.#step({ kind: "tick" });
    for (const [effect, read] of this.#reads) {
      const changes = read();
      if (changes === null) continue;
      this.#reads.delete(effect);
      if (changes.kind === "file") this.#send({ ...effect, changes });
      else this.#step({ kind: "shipped", id: effect.id, result: changes });
    }
  }

  /** Takes the place of `poll` before the node stops. Gives true once the last changes are on their way. */
  finish(): boolean {
    const { node } = this.#shipper;
    if (node === null) return true;
    this.#drain ??= { hasEnded: node.pollDrain(), giveUpAtMs: realClock.monotonic() + lastReadMsMax };
    this.poll();
    if (!this.#isDrained && this.#drain.hasEnded()) {
      this.#isDrained = true;
      this.#step({ kind: "drained" });
    }
    return (this.#isDrained && this.#reads.size === 0) || realClock.monotonic() >= this.#drain.giveUpAtMs;
  }

  /** For the time after `finish`. Gives true once each upload has ended, or counts as silent. */
  pollUploads(): boolean {
    while (this.#receive() !== undefined);
    return this.#uploads.values().every((silentAtMs) => realClock.monotonic() >= silentAtMs);
  }

  #step(input: BackupsInput): void {
    const { node, target, step } = this.#shipper;
    for (const effect of step(input)) {
      if (effect.kind === "readHeader") this.#send(effect);
      if (effect.kind !== "ship" || node === null) continue;
      const { afterIndex, afterRevision } = effect;
      this.#reads.set(effect, node.pollChanges({ afterIndex, afterRevision, withTokens: target.tokens }));
    }
  }

  #receive(): BackupsInput | undefined {
    if (this.#port === null) return undefined;
    const input = receiveMessageOnPort(this.#port)?.message as BackupsInput | undefined;
    if (input?.kind === "shipped") this.#uploads.delete(input.id);
    return input;
  }

  #send(request: UploadRequest): void {
    if (this.#port === null) {
      const { port1, port2 } = new MessageChannel();
      const plan: UploadsPlan = { ...this.#shipper.target, port: port2 };
      this.#port = port1;
      try {
        pollTask({ thread: "hand-over", plan, transferList: [port2] }, Number.POSITIVE_INFINITY, this.#write);
      } catch {
        // The hand-over and the final backup need threads too, and report why none starts.
      }
    }
    if (request.kind === "ship" && request.changes.kind === "file")
      this.#uploads.set(request.id, realClock.monotonic() + silenceMsOf(request.changes.bytes.byteLength));
    this.#port.postMessage(request);
  }
}
