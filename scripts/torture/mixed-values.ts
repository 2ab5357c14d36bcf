/**
 * @module
 * Keys that are overwritten with values from a few bytes to 1 MB. Every value follows from its key and version, so each
 * read is compared whole with what was written at its revision.
 */

import { createCipheriv, createHash } from "node:crypto";
import { type BalsaClient, BalsaError, textOf } from "../../src/client/index.ts";

/** A key takes the next size with each version, so small and large values replace each other. */
const sizes = [1, 70_000, 300, 4_095, 1_000_000, 4_096, 40, 131_072, 4_097, 20_000] as const;
/** The live data of one set of keys, which has a key for each size. */
const setBytes = sizes.reduce((sum: number, size) => sum + size, 0);

/** A read returned something else than was written. */
export class WrongValue extends Error {}

/** Cannot be compressed. */
export function valueAt(prefix: string, key: number, version: number): Buffer {
  const seed = createHash("sha256").update(`${prefix}${key}@${version}`).digest();
  const zeros = Buffer.alloc(sizes[(key + version) % sizes.length] ?? 0);
  return createCipheriv("aes-256-ctr", seed, Buffer.alloc(16)).update(zeros);
}

/** For `catch`: a node may fail a call, but must never return a wrong value. */
export function ignoreFailedCall(cause: unknown): void {
  if (!(cause instanceof BalsaError)) throw cause;
}

export class MixedValues {
  readonly prefix: string;
  readonly keyCount: number;
  readonly liveBytes: number;
  /** For each key, the revision of each acknowledged version. */
  readonly #revisions: readonly number[][];
  /** The newest acknowledged revision. */
  revision = 0;
  /** The size of the acknowledged values that replaced another. */
  overwrittenBytes = 0;
  readonly checked = { current: 0, past: 0, listings: 0 };

  constructor(prefix: string, sets: number) {
    this.prefix = prefix;
    this.keyCount = sets * sizes.length;
    this.liveBytes = sets * setBytes;
    this.#revisions = Array.from({ length: this.keyCount }, () => []);
  }

  /**
   * Writes the key's next version. Call it again if it fails: the condition lets only one attempt apply, however late
   * the others arrive.
   */
  async put(client: BalsaClient, key: number): Promise<void> {
    const revisions = this.#revisions[key] ?? [];
    const last = revisions.at(-1);
    const value = valueAt(this.prefix, key, revisions.length);
    const condition = last === undefined ? "absent" : { modRevision: last };
    const { modRevision } = await client.put(this.#nameOf(key), value, { condition }).catch(async (cause: unknown) => {
      if (!(cause instanceof BalsaError && cause.code === "PRECONDITION_FAILED")) throw cause;
      const found = await client.get(this.#nameOf(key));
      if (found !== undefined && value.equals(found.value)) return found;
      throw new WrongValue(`${this.#nameOf(key)} has neither its acknowledged value nor the next`);
    });
    revisions.push(modRevision);
    this.revision = Math.max(this.revision, modRevision);
    if (last !== undefined) this.overwrittenBytes += value.length;
  }

  /** Reads the key from the node's own state. */
  async checkCurrent(client: BalsaClient, key: number): Promise<void> {
    const last = this.#revisions[key]?.at(-1);
    if (last === undefined) return;
    this.#compare(key, last, await client.get(this.#nameOf(key), { level: "stale", minRevision: last }));
    this.checked.current++;
  }

  /** Reads the key's replaced versions from the node's own state, back to the first that is compacted. */
  async checkPast(client: BalsaClient, key: number): Promise<void> {
    const revisions = this.#revisions[key] ?? [];
    for (let version = revisions.length - 2; version >= 0; version--) {
      const written = revisions[version] ?? 0;
      // A version's last revision outlasts its first, and also lies within a short history.
      const revision = (revisions[version + 1] ?? 0) - 1;
      try {
        const found = await client.get(this.#nameOf(key), { level: "stale", revision });
        this.#compare(key, written, found, written);
        this.checked.past++;
      } catch (cause) {
        if (cause instanceof BalsaError && cause.code === "COMPACTED") return;
        throw cause;
      }
    }
  }

  /** Lists the node's own state, and awaits `afterItem` after each item. Every key must have been written. */
  async checkListing(client: BalsaClient, afterItem?: () => Promise<unknown>): Promise<void> {
    const oldest = this.#revisions.map((revisions) => revisions.at(-1) ?? 0);
    let items = 0;
    for await (const item of client.list({ prefix: this.prefix }, { level: "stale", minRevision: this.revision })) {
      const key = Number(textOf(item.key).slice(this.prefix.length));
      this.#compare(key, oldest[key] ?? 0, item);
      items++;
      await afterItem?.();
    }
    if (items !== this.keyCount) throw new WrongValue(`${this.prefix} lists ${items} of ${this.keyCount} keys`);
    this.checked.listings++;
  }

  #nameOf(key: number): string {
    return `${this.prefix}${key}`;
  }

  /** The value must have been written from revision `oldest` to `newest`. */
  #compare(
    key: number,
    oldest: number,
    found: { readonly value: Uint8Array; readonly modRevision: number } | undefined,
    newest: number = Number.POSITIVE_INFINITY,
  ): void {
    const name = this.#nameOf(key);
    if (found === undefined) throw new WrongValue(`${name} of revision ${oldest} is missing`);
    const { value, modRevision } = found;
    const revisions = this.#revisions[key] ?? [];
    // A revision above the acknowledged ones is that of the put in flight.
    const version = modRevision > (revisions.at(-1) ?? 0) ? revisions.length : revisions.indexOf(modRevision);
    if (version < 0 || modRevision < oldest || modRevision > newest) {
      throw new WrongValue(`${name} has revision ${modRevision} instead of ${oldest}`);
    }
    if (!valueAt(this.prefix, key, version).equals(value)) {
      throw new WrongValue(`${name} has a wrong value of ${value.length} bytes at revision ${modRevision}`);
    }
  }
}
