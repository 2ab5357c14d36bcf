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
  readonly others = new Set<string>();
  readonly revisions = new Set<number>();
  readonly #isLoaded: (key: string) => boolean;
  #items = 0;
  #loaded = 0;
  #misplaced = 0;
  #tooNew = 0;
  #last = "";

  constructor(isLoaded: (key: string) => boolean) {
    this.#isLoaded = isLoaded;
  }

  add({ key, modRevision }: Item, revision: number): void {
    this.#items += 1;
    if (this.#isLoaded(key)) this.#loaded += 1;
    else this.others.add(key);
    if (key <= this.#last) this.#misplaced += 1;
    if (modRevision > revision) this.#tooNew += 1;
    this.#last = key;
  }

  listed(loaded: number, ms: number): Listed {
    return {
      items: this.#items,
      missing: loaded - this.#loaded,
      misplaced: this.#misplaced,
      tooNew: this.#tooNew,
      revisions: [...this.revisions],
      ms,
      others: this.others,
    };
  }
}

export interface Loaded {
  readonly count: number;
  /** Whether a key was preloaded. Keys must be ASCII, so that string order equals byte order. */
  readonly isLoaded: (key: string) => boolean;
}

export async function listByPages(url: string, prefix: string, { count, isLoaded }: Loaded): Promise<Listed> {
  const startedAt = performance.now();
  const tally = new Tally(isLoaded);
  let cursor: string | undefined;
  do {
    const rest = cursor === undefined ? "" : `&cursor=${encodeURIComponent(cursor)}`;
    const response = await fetch(`${url}/keys?prefix=${prefix}&limit=${pageItems}${rest}`);
    if (response.status !== 200) throw new Error(`a page returned ${response.status}: ${await response.text()}`);
    const page = (await response.json()) as { revision: number; items: readonly Item[]; cursor?: string };
    tally.revisions.add(page.revision);
    for (const item of page.items) tally.add(item, page.revision);
    cursor = page.cursor;
  } while (cursor !== undefined);
  return tally.listed(count, performance.now() - startedAt);
}

export async function listAsStream(url: string, prefix: string, { count, isLoaded }: Loaded): Promise<Listed> {
  const startedAt = performance.now();
  const tally = new Tally(isLoaded);
  const response = await fetch(`${url}/keys?prefix=${prefix}`, { headers: { accept: "application/x-ndjson" } });
  if (response.status !== 200 || response.body === null) throw new Error(`the stream returned ${response.status}`);
  const revision = Number(response.headers.get("balsa-revision"));
  tally.revisions.add(revision);
  const lines = createInterface({ input: Readable.fromWeb(response.body), crlfDelay: Number.POSITIVE_INFINITY });
  for await (const line of lines) tally.add(JSON.parse(line) as Item, revision);
  return tally.listed(count, performance.now() - startedAt);
}
