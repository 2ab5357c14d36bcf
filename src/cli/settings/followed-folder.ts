/**
 * @module
 * The keys of the folder that `balsa follow` delivers, kept current through outages. Skipped keys are left out.
 */

import { sleep } from "../../base/async/timer.ts";
import { BalsaError } from "../../base/errors/balsa-error.ts";
import { messageOf } from "../../base/errors/caught.ts";
import type { ErrorCode } from "../../base/errors/codes.ts";
import type { BalsaClient } from "../../client/balsa-client.ts";
import { internalsOf } from "../../client/internals.ts";
import { withoutCall } from "../../client/support/call-error.ts";
import type { Mirror } from "../../client/tasks/mirror.ts";
import { retryPauseMs } from "../../client/tasks/requests.ts";
import { type FolderEntry, settingSkipOf, skipText } from "../folder/skip.ts";

/** No retry of a first read helps with these. */
const denials: readonly ErrorCode[] = ["UNAUTHENTICATED", "FORBIDDEN", "BAD_REQUEST"];
/** An error that lasts is printed again after this time. */
const reminderMs = 60_000;

export interface FolderContents {
  readonly revision: number;
  /** In the order of their keys. */
  readonly entries: readonly FolderEntry[];
}

export interface FolderListener {
  /** A key that is not skipped has another value, or is gone. */
  readonly onChange: () => void;
  readonly notify: (line: string) => void;
}

export class FollowedFolder {
  readonly #folder: Buffer;
  readonly #signal: AbortSignal;
  readonly #mirror: Mirror;
  readonly #listener: FolderListener;
  /** Whether each existing key is skipped. */
  readonly #isSkipped = new Map<string, boolean>();
  /** The last error that was printed, until the watch is back. */
  #lastError: { readonly code: string; readonly atMs: number } | undefined;

  /** It ends when `signal` aborts. */
  constructor(client: BalsaClient, folder: string, signal: AbortSignal, listener: FolderListener) {
    this.#folder = Buffer.from(folder);
    this.#signal = signal;
    this.#listener = listener;
    const { notify } = listener;
    this.#mirror = internalsOf(client).runtime.createMirror({ prefix: folder }, signal, {
      onUpdate: (keys) => this.#onUpdate(keys),
      onBinaryKey: (key) => notify(skipText({ key, reason: "binary" })),
      onError: (cause) => this.#onError(cause),
      onConnection: (isConnected) => {
        if (!isConnected || this.#lastError === undefined) return;
        this.#lastError = undefined;
        notify("the folder can be read again");
      },
    });
  }

  /** The keys of one revision. */
  get contents(): FolderContents {
    const entries = [...this.#mirror.items].flatMap(([key, item]) => (this.#isSkipped.get(key) === true ? [] : item));
    return {
      revision: this.#mirror.revision,
      entries: entries.sort((one, other) => Buffer.compare(one.key, other.key)),
    };
  }

  /** Resolves after the first read, or when the signal aborts. Throws a BalsaError if that read is denied. */
  async load(): Promise<void> {
    while (!this.#signal.aborted) {
      try {
        return await this.#mirror.load();
      } catch (cause) {
        if (cause instanceof BalsaError && denials.includes(cause.code)) throw cause;
        this.#onError(cause);
      }
      await sleep(retryPauseMs, this.#signal);
    }
  }

  #onUpdate(keys: readonly string[]): void {
    let isChanged = false;
    for (const key of keys) {
      const item = this.#mirror.items.get(key);
      const skip = item && settingSkipOf(item, this.#folder);
      const wasSkipped = this.#isSkipped.get(key);
      if (skip !== undefined && wasSkipped !== true) this.#listener.notify(skipText(skip));
      isChanged ||= wasSkipped === false || (item !== undefined && skip === undefined);
      if (item === undefined) this.#isSkipped.delete(key);
      else this.#isSkipped.set(key, skip !== undefined);
    }
    if (isChanged) this.#listener.onChange();
  }

  #onError(cause: unknown): void {
    const [code, detail] = cause instanceof BalsaError ? [cause.code, withoutCall(cause)] : ["error", messageOf(cause)];
    const [last, atMs] = [this.#lastError, performance.now()];
    if (this.#signal.aborted || (last?.code === code && atMs - last.atMs < reminderMs)) return;
    this.#lastError = { code, atMs };
    this.#listener.notify(`the folder cannot be read, and follow keeps trying: ${code}: ${detail}`);
  }
}
