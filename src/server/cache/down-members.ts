/**
 * @module
 * Members that did not answer. They own nothing until they answer again, and are first told which keys to forget.
 *
 * Each node sees for itself who is away. Where nodes differ in that, a key is loaded once more.
 */

import type { CacheMember, ForgetAsk, PeerAsk } from "./group.ts";
import { OwedKeys } from "./pending-invalidations.ts";

/** `ended`: nobody listens there, and nothing is remembered. */
export type Sign = "alive" | "silent" | "ended";

export interface AwayOptions {
  readonly members: () => readonly CacheMember[];
  readonly look: (member: CacheMember) => Promise<Sign>;
  /** Whether the key is forgotten there. */
  readonly forget: (member: CacheMember, ask: ForgetAsk) => Promise<boolean>;
}

/** So often it is seen whether they are back. */
const lookMs = 1_000;

interface Away {
  /** What it does not know yet that it is to forget; null for a process that has ended, which remembers nothing. */
  owed: OwedKeys | null;
  /** Whether it is being asked. */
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

  /** Whether it may still run, and remember what it is to forget. */
  isSilent(id: string): boolean {
    return this.#away.has(id) && this.#away.get(id)?.owed !== null;
  }

  add(id: string, why: "ended" | "silent"): void {
    const away = this.#away.get(id);
    if (away === undefined) this.#away.set(id, { owed: why === "ended" ? null : new OwedKeys(), asked: false });
    else if (why === "ended") away.owed = null;
    else away.owed ??= new OwedKeys();
    this.#timer ??= setInterval(() => this.#look(), lookMs).unref();
    // A process that was killed within an answer seems silent until somebody calls it again.
    if (away === undefined && why === "silent") this.#look();
  }

  /** False when there is nothing that it would have to forget. */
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

  /** Whether it has been told everything. */
  async #settle(member: CacheMember, away: Away): Promise<boolean> {
    const { owed } = away;
    for (let ask = owed?.next; owed !== null && ask !== undefined; ask = owed.next) {
      if (!(await this.#options.forget(member, owed.withToken(ask)))) return false;
      owed.settle(ask);
    }
    return true;
  }
}
