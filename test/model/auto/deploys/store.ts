/**
 * @module
 * The destination that simulated instances share, and its faults.
 */

import type { Random } from "../../../../scripts/stage/random.ts";

/** What a backup or a change file really holds, whatever its name claims. */
export interface Contents {
  readonly clusterId: string;
  readonly isAlone: boolean;
  /** The secret of the process that has saved it. */
  readonly caFingerprint: string;
  readonly writes: ReadonlySet<string>;
  readonly revision: number;
  /** A change file has only these writes. `writes` is then the whole state that it was made from. */
  readonly changed?: readonly string[] | undefined;
  readonly madeAtMs: number;
  /** The same time by a wall clock without an error. */
  readonly wallMs: number;
  /** The node that has made it as a final backup, and that node's voters. */
  readonly finalOf: string | null;
  readonly voters: readonly string[];
}

export interface StoredBackup extends Contents {
  readonly name: string;
  readonly arrivedAtMs: number;
}

/**
 * `down`: requests fail, and some changes take effect all the same. `hung`: requests time out. `slow`: they take seconds.
 * `late`: backups take up to a minute, and some arrive although their sender has gone.
 */
export const faults = ["down", "hung", "slow", "late"] as const;
export type Fault = (typeof faults)[number];

export interface StorePlan {
  readonly uploadMs: number;
  /** Whether it denies overwriting and deleting. */
  readonly isLocked: boolean;
  /** Whether a deletion succeeds, and yet leaves the file. A replica of a bucket gathers files in the same way. */
  readonly ignoresDeletions: boolean;
}

/** Stands for a process, or for the requests that one signal aborts. */
export interface Sender {
  readonly fleet: object;
  isAborted: boolean;
}

type Reply = (failure: string | null) => void;

interface Request {
  readonly sender: Sender;
  readonly outlivesSender: boolean;
  /** Returns why it has failed. Null once it has run, or if it never will. */
  apply: (() => string | null) | null;
  failure: string | null;
  readonly sentAtMs: number;
  readonly applyAtMs: number;
  readonly replyAtMs: number;
  readonly reply: Reply;
}

interface Episode {
  readonly fault: Fault;
  /** The only fleet that it affects; undefined for all. */
  readonly fleet: object | undefined;
  readonly fromMs: number;
  untilMs: number;
  /** The longest time that a late backup takes. */
  readonly lateMs: number;
}

const timeoutMs = 120_000;
export const damagedText = "it is damaged";

export class Store {
  readonly plan: StorePlan;
  /** A marker has no contents. */
  readonly files: Map<string, StoredBackup | null> = new Map();
  /** Every backup that has ever arrived. */
  readonly arrived: StoredBackup[] = [];
  readonly arrivedChanges: StoredBackup[] = [];
  /** The latest backup that each sender has started to upload. */
  readonly #uploads = new Map<Sender, Contents>();
  /** The files that fail their verification. Once such a file is gone, a new upload with its name is intact. */
  readonly damaged: Set<StoredBackup> = new Set();
  /** How far all wall clocks have jumped ahead. It lets hours pass in a short run. */
  skippedMs = 0;
  /** When the latest keep-alive or change file that has arrived was sent, including `skippedMs`. */
  signOfLifeAtMs: number = -Infinity;
  readonly #episodes: Episode[] = [];
  readonly #random: Random;
  readonly #log: (line: string) => void;
  /** Until this time, deletions fail, and all else works. That excuses nothing, so it is no `Fault`. */
  deletesFromMs = 0;
  /** Whether the next periodic backup is rejected, while all else works. That is no `Fault` either. */
  rejectsNextBackup = false;
  #requests: Request[] = [];
  #nowMs = 0;

  constructor(plan: StorePlan, random: Random, log: (line: string) => void) {
    this.plan = plan;
    this.#random = random;
    this.#log = log;
  }

  get backups(): StoredBackup[] {
    return this.#stored.filter(({ changed }) => changed === undefined);
  }

  get changes(): StoredBackup[] {
    return this.#stored.filter(({ changed }) => changed !== undefined);
  }

  get #stored(): StoredBackup[] {
    return [...this.files.values()].filter((file) => file !== null);
  }

  /** The final backups that a process is still trying to save. */
  get finalUploads(): Contents[] {
    return [...this.#uploads].flatMap(([{ isAborted }, backup]) =>
      isAborted || backup.finalOf === null ? [] : [backup],
    );
  }

  /** Ends the current fault. */
  startFault(fault: Fault, durationMs: number, fleet?: object): void {
    this.heal();
    this.#log(`the store is ${fault} for ${durationMs} ms${fleet === undefined ? "" : ", only for production"}`);
    const lateMs = this.#random.pick([6_000, 25_000, 60_000]);
    this.#episodes.push({ fault, fleet, lateMs, fromMs: this.#nowMs, untilMs: this.#nowMs + durationMs });
  }

  heal(): void {
    for (const episode of this.#episodes) episode.untilMs = Math.min(episode.untilMs, this.#nowMs);
  }

  /** For how long since `fromMs` one of these faults has lasted, or a request that began during one may have. */
  faultMsSince(fromMs: number, kinds: readonly Fault[] = faults): number {
    const tailMsOf = ({ fault, lateMs }: Episode): number =>
      ({ down: 0, hung: timeoutMs, slow: 6_000, late: lateMs })[fault];
    return this.#episodes
      .filter(({ fault }) => kinds.includes(fault))
      .map((one) => Math.min(one.untilMs + tailMsOf(one), this.#nowMs + 1) - Math.max(one.fromMs, fromMs))
      .reduce((sum, ms) => sum + Math.max(0, ms), 0);
  }

  /** Whether a request that was sent by this time is still open. */
  hasRequestFrom(atMs: number): boolean {
    return this.#requests.some(({ sentAtMs }) => sentAtMs <= atMs);
  }

  list(sender: Sender, reply: (names: readonly string[] | string) => void): void {
    let names: readonly string[] = [];
    const apply = (): null => {
      names = [...this.files.keys()];
      return null;
    };
    this.#send(sender, false, apply, (failure) => reply(failure ?? names));
  }

  read(sender: Sender, name: string, reply: (backup: StoredBackup | string) => void): void {
    let backup: StoredBackup | null = null;
    const apply = (): null => {
      backup = this.files.get(name) ?? null;
      return null;
    };
    this.#send(sender, false, apply, (failure) => {
      if (backup === null) reply(failure ?? "there is no such file");
      else reply(failure ?? (this.damaged.has(backup) ? damagedText : backup));
    });
  }

  write(sender: Sender, name: string, contents: Contents | null, reply: Reply): void {
    const isRejected = this.rejectsNextBackup && contents?.finalOf === null && contents.changed === undefined;
    if (isRejected) this.rejectsNextBackup = false;
    const sentAtMs = this.#nowMs + this.skippedMs;
    const apply = (): string | null => {
      if (isRejected) return "slow down";
      if (/\.(alive|changes)$/.test(name)) this.signOfLifeAtMs = Math.max(this.signOfLifeAtMs, sentAtMs);
      if (this.plan.isLocked && this.files.has(name)) return "access is denied";
      if (!this.files.has(name)) this.add(name, contents);
      return null;
    };
    if (contents !== null) this.#uploads.set(sender, contents);
    this.#send(sender, contents !== null, apply, reply);
  }

  /** Replies in the next tick, without a request. */
  later(sender: Sender, reply: () => void): void {
    const times = { sentAtMs: this.#nowMs, applyAtMs: this.#nowMs, replyAtMs: this.#nowMs };
    this.#requests.push({ sender, outlivesSender: false, apply: null, failure: null, ...times, reply });
  }

  /** `onDeleted` gets the backup just after it has gone. */
  delete(sender: Sender, name: string, onDeleted: (backup: StoredBackup) => void, reply: Reply): void {
    const apply = (): string | null => {
      if (this.plan.isLocked) return "access is denied";
      if (this.#nowMs < this.deletesFromMs) return "slow down";
      const backup = this.files.get(name) ?? null;
      if (!this.plan.ignoresDeletions && this.files.delete(name) && !name.endsWith(".alive"))
        this.#log(`the store no longer has ${name}`);
      if (backup !== null) onDeleted(backup);
      return null;
    };
    this.#send(sender, false, apply, reply);
  }

  add(name: string, contents: Contents | null): void {
    const backup = contents && { ...contents, name, arrivedAtMs: this.#nowMs };
    if (backup !== null) (backup.changed === undefined ? this.arrived : this.arrivedChanges).push(backup);
    if (!name.endsWith(".alive")) this.#log(`the store has ${name}`);
    this.files.set(name, backup);
  }

  tick(nowMs: number): void {
    this.#nowMs = nowMs;
    const requests = this.#requests.filter(({ sender, outlivesSender }) => outlivesSender || !sender.isAborted);
    this.#requests = requests.filter(({ replyAtMs }) => replyAtMs > nowMs);
    for (const request of requests) {
      if (request.apply !== null && request.applyAtMs <= nowMs) {
        const failure = request.apply();
        request.failure ??= failure;
        request.apply = null;
      }
      if (request.replyAtMs <= nowMs && !request.sender.isAborted) request.reply(request.failure);
    }
  }

  #send(sender: Sender, isUpload: boolean, apply: () => string | null, reply: Reply): void {
    const random = this.#random;
    const isFelt = ({ untilMs, fleet = sender.fleet }: Episode): boolean =>
      untilMs > this.#nowMs && fleet === sender.fleet;
    const { fault, lateMs = 0 } = this.#episodes.find(isFelt) ?? {};
    const isLate = fault === "late" && isUpload;
    const delayMs = isLate ? lateMs - random.below(lateMs / 2) : fault === "slow" ? random.below(3_000) : 0;
    const applyAtMs = this.#nowMs + delayMs + (isUpload && fault !== "down" ? this.plan.uploadMs : 1);
    const isApplied = fault !== "hung" && (fault !== "down" || random.below(5) === 0);
    this.#requests.push({
      sender,
      outlivesSender: isLate && random.below(2) === 0,
      apply: isApplied ? apply : null,
      failure: fault === "down" ? "the store is down" : fault === "hung" ? "it does not respond" : null,
      sentAtMs: this.#nowMs,
      applyAtMs,
      replyAtMs: applyAtMs + (fault === "hung" ? timeoutMs : fault === "slow" ? random.below(3_000) : 0),
      reply,
    });
  }
}
