/**
 * @module
 * Tracks members that did not respond. They own no keys until they respond again and have received their pending
 * invalidations.
 *
 * Each node decides for itself which members are unreachable. If nodes disagree, a key is loaded once more.
 */

import type { CacheMember, InvalidateRequest, PeerRequest } from "./group.ts";

/** `ended`: the connection was refused, so the process and its cache are gone. */
export type ProbeResult = "alive" | "silent" | "ended";

export interface UnreachableOptions {
  readonly members: () => readonly CacheMember[];
  readonly probe: (member: CacheMember) => Promise<ProbeResult>;
  /** Resolves with whether the member has invalidated the key. */
  readonly invalidate: (member: CacheMember, request: InvalidateRequest) => Promise<boolean>;
}

/** How often unreachable members are probed. */
const probeIntervalMs = 1_000;

interface UnreachableMember {
  /** The invalidations that it has missed; null if its process has ended, and so has no cache. */
  invalidations: PendingInvalidations | null;
  /** Whether a probe is in flight. */
  isProbing: boolean;
}

export class UnreachableMembers {
  readonly #options: UnreachableOptions;
  readonly #unreachable = new Map<string, UnreachableMember>();
  #timer: NodeJS.Timeout | undefined;

  constructor(options: UnreachableOptions) {
    this.#options = options;
  }

  has(id: string): boolean {
    return this.#unreachable.has(id);
  }

  /** Whether the member may still be running, and hold values that must be invalidated. */
  isSilent(id: string): boolean {
    return this.#unreachable.has(id) && this.#unreachable.get(id)?.invalidations !== null;
  }

  add(id: string, reason: "ended" | "silent"): void {
    const isNew = !this.#unreachable.has(id);
    const entry = this.#unreachable.getOrInsert(id, { invalidations: null, isProbing: false });
    if (reason === "ended") entry.invalidations = null;
    else entry.invalidations ??= new PendingInvalidations();
    this.#timer ??= setInterval(() => this.#probeAll(), probeIntervalMs).unref();
    // A process that was killed during a response looks silent until the next call, so probe at once.
    if (isNew && reason === "silent") this.#probeAll();
  }

  /** Queues an invalidation. Returns false if the member needs none queued. */
  queueInvalidation(id: string, request: PeerRequest): boolean {
    const invalidations = this.#unreachable.get(id)?.invalidations;
    if (invalidations === undefined || invalidations === null) return false;
    invalidations.add(request);
    return true;
  }

  close(): void {
    clearInterval(this.#timer);
    this.#unreachable.clear();
  }

  #probeAll(): void {
    const members = new Map(this.#options.members().map((member) => [member.id, member]));
    for (const [id, entry] of this.#unreachable) {
      const member = members.get(id);
      if (member === undefined) this.#unreachable.delete(id);
      else if (!entry.isProbing) void this.#probe(member, entry);
    }
    if (this.#unreachable.size > 0) return;
    clearInterval(this.#timer);
    this.#timer = undefined;
  }

  async #probe(member: CacheMember, entry: UnreachableMember): Promise<void> {
    entry.isProbing = true;
    const result = await this.#options.probe(member);
    if (result === "ended") entry.invalidations = null;
    const hasRecovered = result === "alive" && (await this.#sendInvalidations(member, entry));
    entry.isProbing = false;
    if (hasRecovered && this.#unreachable.get(member.id) === entry) this.#unreachable.delete(member.id);
  }

  /** Sends the pending invalidations. Resolves with whether all were acknowledged. */
  async #sendInvalidations(member: CacheMember, { invalidations }: UnreachableMember): Promise<boolean> {
    if (invalidations === null) return true;
    for (let request = invalidations.next; request !== undefined; request = invalidations.next) {
      if (!(await this.#options.invalidate(member, invalidations.withToken(request)))) return false;
      invalidations.acknowledge(request);
    }
    return true;
  }
}

/** Above this many keys, their entire groups are invalidated instead. */
const keysMax = 10_000;

/** The invalidations to send to an unreachable member once it responds again. */
export class PendingInvalidations {
  /** Keyed by `group/key`, or by `group/` for an entire group. */
  #requests = new Map<string, InvalidateRequest>();

  /** The newest token for each group: an older one may have expired by the time the invalidation is sent. */
  readonly #tokens = new Map<string, string | undefined>();

  /** The next invalidation to send; undefined if there is none. */
  get next(): InvalidateRequest | undefined {
    return this.#requests.values().next().value;
  }

  /** Returns the request with its group's newest token. */
  withToken(request: InvalidateRequest): InvalidateRequest {
    return { ...request, authorization: this.#tokens.get(request.group) };
  }

  add(request: PeerRequest): void {
    this.#tokens.set(request.group, request.authorization);
    const group = `${request.group}/`;
    if (this.#requests.has(group)) this.#requests.set(group, { ...request, isWholeGroup: true });
    else this.#requests.set(group + request.key, request);
    if (this.#requests.size <= keysMax) return;
    const groups = [...this.#requests.values()].map(
      (each) => [`${each.group}/`, { ...each, isWholeGroup: true }] as const,
    );
    this.#requests = new Map(groups);
  }

  /** Removes an acknowledged invalidation. One that was added for the same key meanwhile stays. */
  acknowledge(request: InvalidateRequest): void {
    const id = request.isWholeGroup === true ? `${request.group}/` : `${request.group}/${request.key}`;
    if (this.#requests.get(id) === request) this.#requests.delete(id);
  }
}
