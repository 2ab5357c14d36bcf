/**
 * @module
 * The queues in which one client's calls of `update` and `transact` take turns, one for each key that had a conflict.
 * Keys are named by their paths.
 */

/** A call's position in the queues of some keys. It enters them all at once, so no calls wait for each other. */
export class KeyQueuePosition {
  readonly paths: ReadonlySet<string>;
  /** True if the call has had no conflict on the key, and has only joined its queue. */
  hasOnlyJoined: boolean;
  state: "waiting" | "first" | "left" = "waiting";
  /** Resolves when the call no longer waits. */
  readonly ready: Promise<void>;
  #onReady = (): void => undefined;

  constructor(paths: Iterable<string>, { hasOnlyJoined }: Pick<KeyQueuePosition, "hasOnlyJoined">) {
    this.paths = new Set(paths);
    this.hasOnlyJoined = hasOnlyJoined;
    this.ready = new Promise((resolve) => (this.#onReady = resolve));
  }

  become(state: "first" | "left"): void {
    this.state = state;
    this.#onReady();
  }
}

interface KeyQueue {
  /** In the order of their arrival. Never empty. */
  readonly positions: Set<KeyQueuePosition>;
  isJoinable: boolean;
}

export class KeyQueues {
  readonly #queues = new Map<string, KeyQueue>();

  /** The number of keys that have a queue. */
  get size(): number {
    return this.#queues.size;
  }

  /** Queues a call that has had no conflict. Returns undefined if the key has no queue that takes such calls. */
  join(path: string): KeyQueuePosition | undefined {
    if (this.#queues.get(path)?.isJoinable !== true) return undefined;
    return this.#enter(new KeyQueuePosition([path], { hasOnlyJoined: true }));
  }

  /** Queues a call after a conflict. It keeps its `held` position if that is for the same keys, and else leaves it. */
  contend(paths: ReadonlySet<string>, held: KeyQueuePosition | undefined): KeyQueuePosition {
    const isSame = held?.paths.size === paths.size && [...paths].every((path) => held.paths.has(path));
    if (!isSame) this.leave(held);
    const position = isSame && held.state !== "left" ? held : new KeyQueuePosition(paths, { hasOnlyJoined: false });
    position.hasOnlyJoined = false;
    return this.#enter(position);
  }

  leave(position: KeyQueuePosition | undefined): void {
    if (position === undefined || position.state === "left") return;
    position.become("left");
    for (const path of position.paths) {
      const positions = this.#queues.get(path)?.positions;
      positions?.delete(position);
      if (positions?.size === 0) this.#queues.delete(path);
    }
    for (const path of position.paths) this.#startIfFirst(this.#firstOf(path));
  }

  /** Lets all calls go on that have only joined the key's queue. None joins it until the next conflict. */
  dismissJoined(path: string): void {
    const queue = this.#queues.get(path);
    if (queue === undefined) return;
    queue.isJoinable = false;
    for (const position of queue.positions) if (position.hasOnlyJoined) this.leave(position);
  }

  /** A position that is queued already stays where it is. */
  #enter(position: KeyQueuePosition): KeyQueuePosition {
    for (const path of position.paths) {
      const positions = this.#queues.get(path)?.positions ?? new Set();
      this.#queues.set(path, { positions: positions.add(position), isJoinable: true });
    }
    this.#startIfFirst(position);
    return position;
  }

  #startIfFirst(position: KeyQueuePosition | undefined): void {
    if (position?.state !== "waiting") return;
    for (const path of position.paths) if (this.#firstOf(path) !== position) return;
    position.become("first");
  }

  #firstOf(path: string): KeyQueuePosition | undefined {
    return this.#queues.get(path)?.positions.values().next().value;
  }
}
