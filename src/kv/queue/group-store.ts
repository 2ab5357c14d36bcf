/**
 * @module
 * The groups that one command uses, and their records. Every rule here is part of a cluster version.
 */

import { groupControlClusterVersion, groupFolder } from "../../base/queue-format.ts";
import { bytesOfName } from "../rows/keys.ts";
import type { Steps } from "../rows/steps.ts";
import { GroupRate } from "./group-rate.ts";
import { isCount, parseItemRecord, type QueueKeys } from "./keys.ts";
import type { Pauses } from "./pauses.ts";
import type { QueueDraft } from "./queue-drafts.ts";
import { type GroupLimits, isConcurrency } from "./tickets.ts";

/** The fields that every value of `group/<group>` has. */
interface Counters {
  /** The item that got the last place. Empty once it has given it up. */
  id: string;
  concurrency: number;
  /** The items that have a place, and those of them that run. */
  places: number;
  running: number;
  /** The revision at which the group began. It keeps positions unique, which the compares of clients rely on. */
  readonly since: number;
  /** The numbers of the items behind are in this range, with gaps. None waits there if `first` is above `last`. */
  first: number;
  last: number;
}

export interface Group extends Counters {
  readonly name: string;
  /** `last` before the command. A scan sees no item with a higher number. */
  readonly storedLast: number;
  /** The numbers that the command has sent behind again, which a scan does not see either. */
  readonly demoted: number[];
  rate: GroupRate | undefined;
  /** Whether its rate was removed, so that the ticket of an older item brings none back. */
  noRate: boolean;
  /** Whether the item `id` is parked. */
  isParked: boolean;
  /** Whether it has been held other than by its present rate, since it began. */
  wasHeld: boolean;
  /** From `Pauses.waitMsOf`. It is not stored. */
  pauseMs: number;
}

export class GroupStore {
  readonly #keys: QueueKeys;
  readonly #now: number;
  readonly #pauses: Pauses;
  readonly #hasControls: boolean;
  /** The groups that the command has read, unless they are idle. */
  readonly #groups = new Map<string, Group>();
  /** The groups with `noRate` that the command has left idle. A take may then find that one had a further due item. */
  readonly #idleWithoutRate = new Set<string>();

  constructor({ keys, now }: QueueDraft, pauses: Pauses) {
    this.#keys = keys;
    this.#now = now;
    this.#pauses = pauses;
    this.#hasControls = keys.clusterVersion >= groupControlClusterVersion;
  }

  /** An idle group gets the ticket's limits. A group without a rate gets the ticket's, unless its own was removed. */
  *open(name: string, ticket: GroupLimits): Steps<Group> {
    const group = this.#groups.get(name) ?? this.#read(name) ?? this.#idle(name, ticket);
    if (!group.noRate) group.rate ??= GroupRate.of(this.#keys, ticket);
    return yield* this.#use(group);
  }

  /** Undefined for a group without a record. */
  *find(name: string): Steps<Group | undefined> {
    const group = this.#groups.get(name) ?? this.#read(name);
    return group && (yield* this.#use(group));
  }

  /** The group must have advanced, so that it has no item behind unless it has given a place. */
  save(group: Group): void {
    const { name, places, rate } = group;
    const windowMs = rate?.remainingMs ?? 0;
    if (places > 0 || windowMs > 0) {
      const value = bytesOfName(JSON.stringify(this.#fieldsOf(group)));
      if (places > 0) return this.#keys.update(groupFolder + name, value);
      return this.#keys.updateFor(groupFolder + name, value, windowMs);
    }
    this.#keys.delete(groupFolder + name);
    this.#groups.delete(name);
    if (group.noRate) this.#idleWithoutRate.add(name);
  }

  /** Whether these limits remove a rate. A ticket may also have one, which it got below version 19. */
  removesRate({ noRate, rateMax }: GroupLimits): boolean {
    return this.#hasControls && noRate === true && rateMax === undefined;
  }

  /** What the ticket of an item gets when it gives up its place. */
  limitsOf({ concurrency, rate, noRate }: Group): GroupLimits {
    if (noRate) return { concurrency, rateMax: undefined, ratePerMs: undefined, noRate };
    const limits = { concurrency, ...rate?.limit };
    return this.#hasControls && rate !== undefined ? { ...limits, noRate: undefined } : limits;
  }

  *#use(group: Group): Steps<Group> {
    this.#groups.set(group.name, group);
    group.pauseMs = yield* this.#pauses.waitMsOf(group.name);
    group.wasHeld ||= group.pauseMs > 0;
    return group;
  }

  #idle(name: string, ticket: GroupLimits): Group {
    const { concurrency = 1 } = ticket;
    const counters = { id: "", concurrency, places: 0, running: 0, since: this.#keys.revision, first: 1, last: 0 };
    const group = groupOf(name, counters, undefined);
    group.noRate = this.#idleWithoutRate.delete(name) || this.removesRate(ticket);
    return group;
  }

  #read(name: string): Group | undefined {
    const record = this.#keys.get(groupFolder + name);
    const fields = parseItemRecord(record);
    if (fields === undefined) return undefined;
    const { id, concurrency, places, running, since, first, last } = fields;
    if (!isConcurrency(concurrency) || !isCount(places) || !isCount(running)) return undefined;
    if (!isCount(since) || !isCount(first) || !isCount(last)) return undefined;
    const rate = GroupRate.of(this.#keys, fields, record?.modRevision);
    // The key of an idle group is deleted a little after its window has ended.
    if (places === 0 && rate?.remainingMs === 0) return undefined;
    const group = groupOf(name, { id, concurrency, places, running, since, first, last }, rate);
    group.noRate = this.#hasControls && fields["noRate"] === true;
    group.wasHeld = this.#hasControls && fields["wasHeld"] === true;
    group.isParked = (rate !== undefined || group.wasHeld) && fields["parked"] === true;
    return group;
  }

  #fieldsOf({ id, concurrency, places, running, since, first, last, rate, noRate, isParked, wasHeld }: Group): object {
    const counters: Counters = { id, concurrency, places, running, since, first, last };
    if (rate === undefined && !noRate && !wasHeld) return counters;
    const flags = { parked: isParked || undefined, noRate: noRate || undefined, wasHeld: wasHeld || undefined };
    // No reader has the cluster's time.
    const fullUntil = this.#hasControls && rate?.isFull === true ? this.#now + rate.remainingMs : undefined;
    return { ...counters, ...rate?.fields, ...flags, fullUntil };
  }
}

function groupOf(name: string, counters: Counters, rate: GroupRate | undefined): Group {
  // A spread takes several times as long.
  const { id, concurrency, places, running, since, first, last } = counters;
  return {
    id,
    concurrency,
    places,
    running,
    since,
    first,
    last,
    name,
    storedLast: last,
    demoted: [],
    rate,
    noRate: false,
    isParked: false,
    wasHeld: false,
    pauseMs: 0,
  };
}
