/**
 * @module
 * A writer that puts one new key after another, and reports how long each acknowledgement took.
 */

import { sleep } from "../../../src/base/async/timer.ts";
import { messageOf } from "../../../src/base/errors/caught.ts";
import { type BalsaClient, textOf } from "../../../src/client/index.ts";

export const writtenPrefix = "written/";

/** An acknowledged write. Its value equals its key. */
export interface Acknowledgement {
  readonly key: string;
  /** By `Date.now()`, which all processes share. */
  readonly atMs: number;
  /** Includes the failed writes since the last acknowledgement. */
  readonly waitedMs: number;
  /** The last error during that wait. */
  readonly error: string | undefined;
}

export interface WriterOptions {
  readonly name: string;
  readonly pauseMs: number;
  readonly signal: AbortSignal;
  readonly onAcknowledged: (acknowledgement: Acknowledgement) => void;
}

/** Those of `keys` that are missing, have a wrong value, or were written twice. */
export async function lostAmong(client: BalsaClient, keys: readonly string[]): Promise<readonly string[]> {
  const stored = new Set<string>();
  for await (const { key, value, version } of client.list({ prefix: writtenPrefix }))
    if (textOf(value) === textOf(key) && version === 1) stored.add(textOf(key));
  return keys.filter((key) => !stored.has(key));
}

/** Writes until `signal` fires. Ends only after an acknowledgement, so that no wait goes unreported. */
export async function runWriter(client: BalsaClient, options: WriterOptions): Promise<void> {
  const { name, pauseMs, signal, onAcknowledged } = options;
  let startedAtMs = Date.now();
  let error: string | undefined;
  for (let count = 0; !signal.aborted || error !== undefined; count++) {
    const key = `${writtenPrefix}${name}/${count}`;
    if (error === undefined) startedAtMs = Date.now();
    try {
      await client.put(key, key);
      onAcknowledged({ key, atMs: Date.now(), waitedMs: Date.now() - startedAtMs, error });
      error = undefined;
    } catch (cause) {
      if (messageOf(cause).includes("this client is closed")) return;
      error = messageOf(cause);
    }
    await sleep(pauseMs);
  }
}
