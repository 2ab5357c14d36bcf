/**
 * @module
 * The queues in which one client's calls of `update` and `transact` take turns after conflicts, one for each key. Calls
 * that only read a key share their turn. Keys are named by their paths.
 *
 * A call may overtake one that waits for an earlier call on another key. In strict order, calls on several keys would
 * form long chains, and leave most keys idle.
 */

/** What a call is expected to do with each key. */
type Accesses = ReadonlyMap<string, "read" | "write">;

/** A call's position in the queues of some keys. It enters them all at once, and gets its turn on all at once. */
export class KeyQueuePosition {
  readonly accesses: Accesses;
  /** Orders the positions by their arrival. */
  readonly number: number;
  /** True if the call has had no conflict on the key, and has only joined its queue. */
  hasOnlyJoined = true;
  state: "waiting" | "first" | "left" = "waiting";
  readonly #ready = Promise.withResolvers<void>();
  /** Resolves when the call no longer waits. */
  readonly ready: Promise<void> = this.#ready.promise;

  constructor(accesses: Accesses, number: number) {
    this.accesses = accesses;
    this.number = number;
  }

  become(state: "first" | "left"): void {
    this.state = state;
    this.#ready.resolve();
  }
}

interface KeyQueue {
  /** In the order of their arrival. Never empty. */
  readonly positions: Set<KeyQueuePosition>;
  /** Those of `positions` that write the key. */
  readonly writers: Set<KeyQueuePosition>;
  /** Those of `positions` that have their turn: one writer, or any number of readers. */
  readonly holders: Set<KeyQueuePosition>;
  isJoinable: boolean;
}

/** How many blocked calls a freed key is offered to. Without a bound, a crowd's turns would take quadratic time. */
const skippedMax = 16;

export class KeyQueues {
  readonly #queues = new Map<string, KeyQueue>();
  #arrivals = 0;

  /** The number of keys that have a queue. */
  get size(): number {
    return this.#queues.size;
  }

  /**
   * Queues a call that has had no conflict, and so may turn out to write. Returns undefined if the key has no queue that
   * takes such calls.
   */
  join(path: string): KeyQueuePosition | undefined {
    if (this.#queues.get(path)?.isJoinable !== true) return undefined;
    return this.#enter(new Map([[path, "write"]]));
  }

  /**
   * Queues a call after a conflict, and lets others join on the keys that have `changed`. It keeps its `held` position if
   * that is for the same accesses, and else leaves it.
   */
  contend(accesses: Accesses, changed: Iterable<string>, held: KeyQueuePosition | undefined): KeyQueuePosition {
    const isSame =
      held?.accesses.size === accesses.size &&
      accesses.entries().every(([path, access]) => held.accesses.get(path) === access);
    if (!isSame) this.leave(held);
    const position = isSame && held.state !== "left" ? held : this.#enter(new Map(accesses));
    position.hasOnlyJoined = false;
    for (const path of changed) this.#queueOf(path).isJoinable = true;
    return position;
  }

  leave(position: KeyQueuePosition | undefined): void {
    if (position === undefined || position.state === "left") return;
    const wasDue = this.#isDue(position);
    position.become("left");
    const freed: KeyQueue[] = [];
    for (const [path, access] of position.accesses) {
      const queue = this.#queueOf(path);
      for (const set of [queue.positions, queue.writers, queue.holders]) set.delete(position);
      if (queue.positions.size === 0) this.#queues.delete(path);
      else if (queue.holders.size === 0 || (wasDue && access === "write")) freed.push(queue);
    }
    this.#passOn(freed);
  }

  /** Lets all calls go on that have only joined the key's queue. None joins it until the next conflict. */
  dismissJoined(path: string): void {
    const queue = this.#queues.get(path);
    if (queue === undefined) return;
    queue.isJoinable = false;
    for (const position of queue.positions) if (position.hasOnlyJoined) this.leave(position);
  }

  #enter(accesses: Accesses): KeyQueuePosition {
    const position = new KeyQueuePosition(accesses, this.#arrivals++);
    for (const [path, access] of accesses) {
      const { positions, writers } = this.#queueOf(path);
      positions.add(position);
      if (access === "write") writers.add(position);
    }
    this.#startIfFree(position);
    return position;
  }

  #queueOf(path: string): KeyQueue {
    const queue = this.#queues.get(path) ?? {
      positions: new Set(),
      writers: new Set(),
      holders: new Set(),
      isJoinable: false,
    };
    this.#queues.set(path, queue);
    return queue;
  }

  /** Offers the keys to their waiting calls, the oldest first. */
  #passOn(freed: readonly KeyQueue[]): void {
    const tried = new Set<KeyQueuePosition>();
    for (const queue of freed) {
      let skipped = 0;
      for (const next of queue.positions) {
        if (skipped === skippedMax || isHeldByWriter(queue)) break;
        if (next.state === "waiting" && !tried.has(next)) this.#startIfFree(next);
        tried.add(next);
        if (next.state === "waiting") skipped++;
      }
    }
  }

  #startIfFree(position: KeyQueuePosition): void {
    for (const [path, access] of position.accesses) {
      const queue = this.#queueOf(path);
      if (access === "write" ? queue.holders.size > 0 : isHeldByWriter(queue)) return;
      const earlier = this.#earlierRival(position, path);
      if (earlier !== undefined && this.#isDue(earlier)) return;
    }
    for (const path of position.accesses.keys()) this.#queueOf(path).holders.add(position);
    position.become("first");
  }

  /** Whether all earlier rivals have left. No call overtakes it then, so that none waits forever. */
  #isDue(position: KeyQueuePosition): boolean {
    return position.accesses.keys().every((path) => this.#earlierRival(position, path) === undefined);
  }

  /** The oldest position with which this one cannot share the key, if that has arrived earlier. */
  #earlierRival(position: KeyQueuePosition, path: string): KeyQueuePosition | undefined {
    const { positions, writers } = this.#queueOf(path);
    const [oldest] = writers.has(position) ? positions : writers;
    return oldest !== undefined && oldest.number < position.number ? oldest : undefined;
  }
}

function isHeldByWriter({ holders: [holder], writers }: KeyQueue): boolean {
  return holder !== undefined && writers.has(holder);
}
