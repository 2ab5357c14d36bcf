/**
 * @module
 * What the benchmark needs of a store: a cluster of three nodes, and a client for it.
 */

export interface StoreNode {
  readonly id: string;
  readonly pid: number;
  /** Has a `.snap` file for each complete snapshot. */
  readonly snapshotDirectory: string;
  /** Absent if the store keeps all history, as etcd does by default. */
  readonly hasDroppedHistory?: () => Promise<boolean>;
}

export interface Cluster {
  readonly nodes: readonly StoreNode[];
  /** Whether the node that the client calls is still the leader. */
  hasSameLeader(): Promise<boolean>;
}

interface Lock {
  /** Waits in the lock's queue, and releases the lock as soon as it is acquired. */
  acquireAndRelease(): Promise<unknown>;
  close?(): Promise<unknown>;
}

/** Calls go to the leader, and watches to a follower. */
export interface Client {
  put(key: string, value: Buffer): Promise<unknown>;
  /** A linearizable read. Undefined if the key is missing. */
  get(key: string): Promise<Uint8Array | undefined>;
  openLock(name: string): Promise<Lock>;
  /** Resolves when the watch has started, with a function that ends it. */
  watch(key: string, onPut: () => void): Promise<() => Promise<unknown>>;
}

export interface Store extends Cluster {
  readonly name: string;
  readonly client: Client;
}
