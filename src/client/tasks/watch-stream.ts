/**
 * @module
 * One connection that watches several keys and prefixes, and hands whole revisions to their subscriptions.
 */

import { bytesOf } from "../../base/bytes.ts";
import type { BalsaError } from "../../base/errors/balsa-error.ts";
import type { Change } from "../api/change.ts";
import type { ClusterLink } from "../call/cluster-link.ts";
import { type KeyOrPrefix, readRevisions } from "./revision-feed.ts";

export type { KeyOrPrefix };

export interface Subscriber {
  /** Receives whole revisions in rising order. `changes` is empty for mere progress. */
  onRevision(revision: number, changes: readonly Change[]): void;
  /** Called when the connection opens or breaks; it starts as closed. The watch resumes by itself. */
  onConnection?(isConnected: boolean): void;
  /** The subscription has had no connection for seconds. Called again each minute while that lasts. */
  onShortage(error: BalsaError): void;
  /** Called about once a second while there is no connection, to read instead. A rejection is ignored. */
  poll?(): unknown;
  /** The subscription has ended, as with `COMPACTED` or `FORBIDDEN`. Read again, then subscribe again. */
  onEnd(cause: unknown): void;
}

export interface Subscription {
  readonly target: KeyOrPrefix;
  /** See `idOf`. */
  readonly id: string;
  /** It has received all of its changes up to here, or up to the revision of its stream if that is higher. */
  revision: number;
  stream: WatchStream | undefined;
  deliver(revision: number, changes: readonly Change[]): void;
  setConnected(isConnected: boolean): void;
  end(cause: unknown): void;
}

export interface StreamListener {
  onOpen(stream: WatchStream): void;
  /** Replacing the stream may pay now: it has caught up, or a change arrived that no subscription wants. */
  onReplaceable(): void;
  /** A connection has failed. The stream tries another one. */
  onFailure(cause: unknown): void;
  onEnd(stream: WatchStream, cause: unknown): void;
}

/** On a busy stream, the subscriptions without changes are told of the progress this often. */
const progressMsMin = 1_000;

export class WatchStream {
  /** The newest revision that was delivered whole. */
  revision: number;
  isConnected = false;
  isWasteful = false;
  readonly #link: ClusterLink;
  readonly #listener: StreamListener;
  readonly #closing = new AbortController();
  /** Has an entry for every target, even one that has lost its subscriptions. */
  readonly #byId = new Map<string, Set<Subscription>>();
  readonly #prefixLengths = new Set<number>();
  readonly #subscriptions = new Set<Subscription>();
  #progressAtMs = Number.NEGATIVE_INFINITY;
  /** The node's revision when it accepted the connection. */
  #acceptedAt = 0;

  /** `targets` are by their ids. */
  constructor(link: ClusterLink, targets: ReadonlyMap<string, KeyOrPrefix>, since: number, listener: StreamListener) {
    this.#link = link;
    this.#listener = listener;
    this.revision = since;
    for (const [id, target] of targets) {
      this.#byId.set(id, new Set());
      if ("prefix" in target) this.#prefixLengths.add(id.length - 1);
    }
    const reading = readRevisions(link, { targets: [...targets.values()], since }, this.#closing.signal, {
      onAccepted: (revision) => (this.#acceptedAt = revision),
      onConnection: (isOpen) => this.#onConnection(isOpen),
      onFailure: (cause) => listener.onFailure(cause),
      onRevision: (revision, changes) => {
        const wasCatchingUp = this.isCatchingUp;
        if (changes.length > 0) this.#deliver(revision, changes);
        else this.#reportProgress(revision);
        if (!this.isCatchingUp && (wasCatchingUp || this.isWasteful)) listener.onReplaceable();
      },
    });
    reading.catch((cause: unknown) => {
      if (!this.#closing.signal.aborted) listener.onEnd(this, cause);
    });
  }

  get subscriptions(): ReadonlySet<Subscription> {
    return this.#subscriptions;
  }

  /** Whether the node is reading the history for it. A replacement would start the current read again. */
  get isCatchingUp(): boolean {
    return this.isConnected && this.revision < this.#acceptedAt;
  }

  get targetCount(): number {
    return this.#byId.size;
  }

  /** Takes the subscription if it would miss nothing here. */
  tryAdd(subscription: Subscription): boolean {
    const peers = this.#byId.get(subscription.id);
    if (peers === undefined || subscription.revision < this.revision) return false;
    peers.add(subscription);
    this.#subscriptions.add(subscription);
    subscription.stream = this;
    return true;
  }

  remove(subscription: Subscription): void {
    this.#byId.get(subscription.id)?.delete(subscription);
    this.#subscriptions.delete(subscription);
    subscription.revision = Math.max(subscription.revision, this.revision);
    subscription.stream = undefined;
  }

  close(): void {
    this.#closing.abort();
    for (const subscription of this.#subscriptions) this.remove(subscription);
  }

  #onConnection(isOpen: boolean): void {
    if (this.#closing.signal.aborted) return;
    this.isConnected = isOpen;
    if (isOpen) this.#listener.onOpen(this);
    for (const subscription of [...this.#subscriptions]) subscription.setConnected(isOpen);
  }

  #deliver(revision: number, changes: readonly Change[]): void {
    const batches = new Map<Subscription, Change[]>();
    for (const change of changes) {
      const subscriptions = this.#subscriptionsOf(change.key);
      if (subscriptions.length === 0) this.isWasteful = true;
      for (const subscription of subscriptions) {
        const batch = batches.get(subscription);
        if (batch === undefined) batches.set(subscription, [change]);
        else batch.push(change);
      }
    }
    this.revision = revision;
    for (const [subscription, batch] of batches) subscription.deliver(revision, batch);
    if (this.#link.clock.monotonic() - this.#progressAtMs >= progressMsMin) this.#reportProgress(revision);
  }

  #reportProgress(revision: number): void {
    this.revision = revision;
    this.#progressAtMs = this.#link.clock.monotonic();
    for (const subscription of [...this.#subscriptions]) subscription.deliver(revision, []);
  }

  #subscriptionsOf(key: Uint8Array): Subscription[] {
    const name = binaryOf(key);
    const lengths = [...this.#prefixLengths].filter((length) => length <= name.length);
    const ids = [`k${name}`, ...lengths.map((length) => `p${name.slice(0, length)}`)];
    return ids.flatMap((id) => [...(this.#byId.get(id) ?? [])]);
  }
}

/** Identifies a target: `k` or `p`, then one character for each of its bytes. */
export function idOf(target: KeyOrPrefix): string {
  return "key" in target ? `k${binaryOf(bytesOf(target.key))}` : `p${binaryOf(bytesOf(target.prefix))}`;
}

function binaryOf(bytes: Uint8Array): string {
  let text = "";
  for (const byte of bytes) text += String.fromCharCode(byte);
  return text;
}
