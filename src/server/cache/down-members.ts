/**
 * @module
 * Tracks members that did not respond. They own no keys until they respond again and have received their pending
 * invalidations.
 *
 * Each node decides for itself which members are unreachable. If nodes disagree, a key is loaded once more.
 */

import type { CacheMember, ForgetAsk, PeerAsk } from "./group.ts";
import { OwedKeys } from "./pending-invalidations.ts";

/** `ended`: the connection was refused, so the process and its cache are gone. */
export type Sign = "alive" | "silent" | "ended";

export interface AwayOptions {
  readonly members: () => readonly CacheMember[];
  readonly look: (member: CacheMember) => Promise<Sign>;
  /** Resolves with whether the member has invalidated the key. */
  readonly forget: (member: CacheMember, ask: ForgetAsk) => Promise<boolean>;
}

/** How often unreachable members are probed. */
const lookMs = 1_000;

interface Away {
  /** The invalidations that it has missed; null if its process has ended, and so has no cache. */
  owed: OwedKeys | null;
  /** Whether a probe is in flight. */
  asked: boolean;
}

export class AwayMembers {
  readonly #options: AwayOptions;
  readonly #away = new Map<string, Away>();
  #timer: NodeJS.Timeout | undefined;

  constructor(options: AwayOptions) {
    this.#options = options;
  }

  has(id: string): boolean {
    return this.#away.has(id);
  }

  /** Whether the member may still be running, and hold values that must be invalidated. */
  isSilent(id: string): boolean {
    return this.#away.has(id) && this.#away.get(id)?.owed !== null;
  }

  add(id: string, why: "ended" | "silent"): void {
    const away = this.#away.get(id);
    if (away === undefined) this.#away.set(id, { owed: why === "ended" ? null : new OwedKeys(), asked: false });
    else if (why === "ended") away.owed = null;
    else away.owed ??= new OwedKeys();
    this.#timer ??= setInterval(() => this.#look(), lookMs).unref();
    // A process that was killed during a response looks silent until the next call, so probe at once.
    if (away === undefined && why === "silent") this.#look();
  }

  /** Queues an invalidation. Returns false if the member needs none queued. */
  owe(id: string, ask: PeerAsk): boolean {
    const owed = this.#away.get(id)?.owed;
    if (owed === undefined || owed === null) return false;
    owed.add(ask);
    return true;
  }

  close(): void {
    clearInterval(this.#timer);
    this.#away.clear();
  }

  #look(): void {
    const members = new Map(this.#options.members().map((member) => [member.id, member]));
    for (const [id, away] of this.#away) {
      const member = members.get(id);
      if (member === undefined) this.#away.delete(id);
      else if (!away.asked) void this.#ask(member, away);
    }
    if (this.#away.size > 0) return;
    clearInterval(this.#timer);
    this.#timer = undefined;
  }

  async #ask(member: CacheMember, away: Away): Promise<void> {
    away.asked = true;
    const sign = await this.#options.look(member);
    if (sign === "ended") away.owed = null;
    const isBack = sign === "alive" && (await this.#settle(member, away));
    away.asked = false;
    if (isBack && this.#away.get(member.id) === away) this.#away.delete(member.id);
  }

  /** Sends the pending invalidations. Resolves with whether all were acknowledged. */
  async #settle(member: CacheMember, away: Away): Promise<boolean> {
    const { owed } = away;
    for (let ask = owed?.next; owed !== null && ask !== undefined; ask = owed.next) {
      if (!(await this.#options.forget(member, owed.withToken(ask)))) return false;
      owed.settle(ask);
    }
    return true;
  }
}
