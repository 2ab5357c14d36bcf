/**
 * @module
 * The pauses of a queue and of its groups. Every rule here is part of cluster version 19.
 *
 * A pause lasts while its key exists. A timed one has a time to live, so it ends without a write, and a backup keeps
 * the time that remains. An export turns that time into an expiry.
 *
 * A client asks for a pause by a put with `track`, which the node replaces. Only the node knows for certain which of
 * two pauses ends later.
 */

import { endOfFolder, groupControlClusterVersion, pauseFolder } from "../../base/queue-format.ts";
import { leaseTtlMsMax } from "../limits.ts";
import type { KeyRecord } from "../rows/record.ts";
import type { Steps } from "../rows/steps.ts";
import type { NameRange } from "./heads.ts";
import { isCount, parseFlatRecord, type QueueKeys } from "./keys.ts";
import type { QueueDraft } from "./queue-drafts.ts";

const pauseRange: NameRange = [pauseFolder, endOfFolder(pauseFolder)];
/** A key is deleted a little after its time has ended. A take that came before that would have to come again. */
const deletionLagMs = 250;
const noBytes = new Uint8Array(0);

/** How long the put of this value pauses: Infinity for `{}`. Undefined for a value that asks for no pause. */
export function parsePauseMs(record: Pick<KeyRecord, "value"> | undefined): number | undefined {
  const fields = parseFlatRecord(record);
  if (fields === undefined) return undefined;
  const { forMs } = fields;
  if (forMs === undefined) return Number.POSITIVE_INFINITY;
  return isCount(forMs) && forMs >= 1 && forMs <= leaseTtlMsMax ? forMs : undefined;
}

export class Pauses {
  readonly #keys: QueueKeys;
  readonly #now: number;
  /** False if no group is paused. Undefined until the command needs to know. */
  #hasGroups: boolean | undefined;

  constructor({ keys, now }: QueueDraft) {
    this.#keys = keys;
    this.#now = now;
  }

  /** For a put with `track`. The key gets the later of its former end and the requested one. */
  begin(name: string): void {
    const keys = this.#keys;
    const requestedMs = parsePauseMs(keys.get(name));
    if (requestedMs === undefined) return;
    const former = keys.stored(name);
    const ttlMs = Math.max(requestedMs, former === undefined ? 0 : this.#remainingMsOf(former));
    if (ttlMs === Number.POSITIVE_INFINITY) keys.update(name, noBytes);
    else keys.updateFor(name, noBytes, Math.min(ttlMs, leaseTtlMsMax));
    this.#hasGroups = true;
  }

  /** The time after which the group's pause will be gone, or has to be looked at again. 0 if it has none. */
  *waitMsOf(group: string): Steps<number> {
    this.#hasGroups ??= yield* this.#hadGroups();
    const record = this.#hasGroups ? this.#keys.get(pauseFolder + group) : undefined;
    return record === undefined ? 0 : Math.min(this.#remainingMsOf(record) + deletionLagMs, leaseTtlMsMax);
  }

  /** The result is cached, so a queue without such pauses reads no key for them. */
  *#hadGroups(): Steps<boolean> {
    if (this.#keys.clusterVersion < groupControlClusterVersion) return false;
    const head = this.#keys.headOf(pauseRange);
    yield* this.#keys.load(head, 1);
    return head.names.length > 0;
  }

  #remainingMsOf(record: KeyRecord): number {
    const { expiresAt } = record;
    return Math.max(0, expiresAt === undefined ? this.#keys.remainingTtlMsOf(record) : expiresAt - this.#now);
  }
}
