/**
 * @module
 * Recognizes the deletions with which keyv 5 removes an expired entry while it iterates. Before 5.4 it does not await
 * them, so a rejection would end the process.
 */

interface Visit {
  readonly key: string;
  /** keyv adds its namespace to the key a second time, unless `useKeyPrefix` is false. */
  readonly prefixedKey: string;
  /** By the system's clock. NaN without an expiry, and with a custom serializer. */
  readonly expiresAt: number;
}

/** An iterator that is dropped without `return` never ends its visit. */
const visitsMax = 1_024;

export class KeyvCleanups {
  /** The entry at which each iterator is paused, oldest first. */
  readonly #visits = new Set<Visit>();

  /** Notes that an iterator yields this entry. The result ends the visit. */
  visit(namespace: string | undefined, key: string, value: unknown): () => void {
    const expiry = typeof value === "string" ? /"expires":([\d.]+)\}$/.exec(value) : null;
    const visit = { key, prefixedKey: `${namespace}:${key}`, expiresAt: Number(expiry?.[1]) };
    const [oldest] = this.#visits;
    if (oldest !== undefined && this.#visits.size >= visitsMax) this.#visits.delete(oldest);
    this.#visits.add(visit);
    return () => void this.#visits.delete(visit);
  }

  /** Whether a deletion of the key that starts now is a cleanup. */
  includes(key: string): boolean {
    for (const visit of this.#visits)
      if (key === visit.prefixedKey || (key === visit.key && visit.expiresAt < Date.now())) return true;
    return false;
  }
}
