/**
 * @module
 * Lists all keys under a prefix, by pages or as a stream, and checks the result.
 */

import { createInterface } from "node:readline";
import { Readable } from "node:stream";

/** A summary of one listing. */
export interface Listed {
  readonly items: number;
  /** The number of preloaded keys that are missing. */
  readonly missing: number;
  /** Keys that were out of order. */
  readonly misplaced: number;
  /** Items modified after the listing's revision. */
  readonly tooNew: number;
  readonly revisions: readonly number[];
  readonly ms: number;
  /** The listed keys that were not preloaded. */
  readonly others: ReadonlySet<string>;
}

interface Item {
  readonly key: string;
  readonly modRevision: number;
}

const pageItems = 10_000;

class Tally {
  readonly seen = { items: 0, missing: 0, misplaced: 0, tooNew: 0, others: new Set<string>() };
  readonly #isLoaded: Loaded["isLoaded"];
  #last = "";

  constructor({ count, isLoaded }: Loaded) {
    this.seen.missing = count;
    this.#isLoaded = isLoaded;
  }

  add({ key, modRevision }: Item, revision: number): void {
    this.seen.items += 1;
    if (this.#isLoaded(key)) this.seen.missing -= 1;
    else this.seen.others.add(key);
    if (key <= this.#last) this.seen.misplaced += 1;
    if (modRevision > revision) this.seen.tooNew += 1;
    this.#last = key;
  }
}

export interface Loaded {
  readonly count: number;
  /** Whether a key was preloaded. Keys must be ASCII, so that string order equals byte order. */
  readonly isLoaded: (key: string) => boolean;
}

export async function listByPages(url: string, prefix: string, loaded: Loaded): Promise<Listed> {
  const startedAt = performance.now();
  const tally = new Tally(loaded);
  const revisions = new Set<number>();
  let cursor: string | undefined;
  do {
    const rest = cursor === undefined ? "" : `&cursor=${encodeURIComponent(cursor)}`;
    const response = await fetch(`${url}/keys?prefix=${prefix}&limit=${pageItems}${rest}`);
    if (response.status !== 200) throw new Error(`a page returned ${response.status}: ${await response.text()}`);
    const page = (await response.json()) as { revision: number; items: readonly Item[]; cursor?: string };
    revisions.add(page.revision);
    for (const item of page.items) tally.add(item, page.revision);
    cursor = page.cursor;
  } while (cursor !== undefined);
  return { ...tally.seen, revisions: [...revisions], ms: performance.now() - startedAt };
}

export async function listAsStream(url: string, prefix: string, loaded: Loaded): Promise<Listed> {
  const startedAt = performance.now();
  const tally = new Tally(loaded);
  const response = await fetch(`${url}/keys?prefix=${prefix}`, { headers: { accept: "application/x-ndjson" } });
  if (response.status !== 200 || response.body === null) throw new Error(`the stream returned ${response.status}`);
  const revision = Number(response.headers.get("balsa-revision"));
  const lines = createInterface({ input: Readable.fromWeb(response.body), crlfDelay: Number.POSITIVE_INFINITY });
  for await (const line of lines) tally.add(JSON.parse(line) as Item, revision);
  return { ...tally.seen, revisions: [revision], ms: performance.now() - startedAt };
}
