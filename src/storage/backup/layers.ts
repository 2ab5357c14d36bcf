/**
 * @module
 * Merges a backup and change files as sorted streams. Each is a layer, and a later layer overrides the earlier ones.
 * Read the keys first, then the leases, and then call `finish`.
 */

import type { PlainMetadataItem } from "../../kv/metadata.ts";
import { BackupFile } from "./backup-file.ts";
import { type ChangesBlock, ChangesFile, compareKeys, compareLeases } from "./changes-file.ts";
import type { ChangedKey, ChangesHeader } from "./changes-format.ts";
import type { BackupHeader, BackupLease, BackupTail } from "./format.ts";
import { BackupFormatError, UnknownVersionError } from "./source.ts";

/** A layer does not verify, or is not the file that was expected. */
export class DamagedLayerError extends Error {
  readonly path: string;
  readonly reason: string;

  /** `what` continues a sentence about the file. */
  constructor(path: string, what: string) {
    super(`${path} ${what}`);
    this.name = "DamagedLayerError";
    this.path = path;
    this.reason = `it ${what}`;
  }
}

interface LayerFile<Header> {
  readonly header: Header;
  blocks(): AsyncIterator<ChangesBlock, BackupTail | void, void>;
  close(): Promise<void>;
}

/** An open file, of which one block is in memory. */
export class Layer<Header extends BackupHeader = BackupHeader> {
  readonly header: Header;
  /** Valid after `finish`. Empty for a change file. */
  tail: BackupTail = {};
  readonly #path: string;
  readonly #file: LayerFile<Header>;
  readonly #blocks: AsyncIterator<ChangesBlock, BackupTail | void, void>;
  /** The first block of a later section. */
  #ahead: ChangesBlock | undefined;

  private constructor(path: string, file: LayerFile<Header>) {
    this.header = file.header;
    this.#path = path;
    this.#file = file;
    this.#blocks = file.blocks();
  }

  static async ofBackup(path: string): Promise<Layer> {
    return new Layer(path, await orDamaged(path, BackupFile.open(path)));
  }

  static async ofChanges(path: string): Promise<Layer<ChangesHeader>> {
    return new Layer(path, await orDamaged(path, ChangesFile.open(path)));
  }

  /** The next block, if it is of that kind. */
  async take<Kind extends ChangesBlock["kind"]>(
    kind: Kind,
  ): Promise<Extract<ChangesBlock, { readonly kind: Kind }> | undefined> {
    const block = await this.#next();
    if (block?.kind === kind) return block as Extract<ChangesBlock, { readonly kind: Kind }>;
    this.#ahead = block;
    return undefined;
  }

  /** Returns the metadata, once the whole file is verified. */
  async finish(): Promise<PlainMetadataItem[]> {
    const items: PlainMetadataItem[] = [];
    for (let block = await this.#next(); block !== undefined; block = await this.#next()) {
      if (block.kind !== "settings") throw new DamagedLayerError(this.#path, "is damaged: its blocks are out of order");
      items.push(...block.settings);
    }
    return items;
  }

  close(): Promise<void> {
    return this.#file.close();
  }

  async #next(): Promise<ChangesBlock | undefined> {
    const ahead = this.#ahead;
    this.#ahead = undefined;
    if (ahead !== undefined) return ahead;
    const next = await orDamaged(this.#path, this.#blocks.next());
    if (next.done !== true) return next.value;
    this.tail = next.value ?? this.tail;
    return undefined;
  }
}

async function orDamaged<Result>(path: string, read: Promise<Result>): Promise<Result> {
  try {
    return await read;
  } catch (cause) {
    if (!(cause instanceof BackupFormatError) || cause instanceof UnknownVersionError) throw cause;
    throw new DamagedLayerError(path, cause.message.slice(path.length + 1));
  }
}

/** The latest version of each key, including deletions. */
export function mergedKeys(layers: readonly Layer[]): AsyncGenerator<ChangedKey[], void, void> {
  return merged(layers, async (layer) => (await layer.take("keys"))?.keys, compareKeys);
}

/** The latest version of each lease, as a file with the header of the last layer must hold it. */
export function mergedLeases(layers: readonly Layer[]): AsyncGenerator<BackupLease[], void, void> {
  const keepsTtls = layers.at(-1)?.header.keepsTtls;
  const read = async (layer: Layer): Promise<readonly BackupLease[] | undefined> => {
    const leases = (await layer.take("leases"))?.leases;
    if (layer.header.keepsTtls === keepsTtls) return leases;
    // Under `keepsTtls`, a key's own `ttl` without a remaining time would count as renewed.
    return leases?.map((lease) => (lease.implicit ? { ...lease, remainingMs: lease.ttlMs } : lease));
  };
  return merged(layers, read, compareLeases);
}

/** Verifies the rest of each layer, and returns the metadata of the last. */
export async function finish(layers: readonly Layer[]): Promise<readonly PlainMetadataItem[]> {
  let items: readonly PlainMetadataItem[] = [];
  for (const layer of layers) items = await layer.finish();
  return items;
}

interface Cursor<Item> {
  readonly layer: Layer;
  items: readonly Item[];
  at: number;
}

/** Yields the merged items whenever a layer needs its next block. */
async function* merged<Item>(
  layers: readonly Layer[],
  read: (layer: Layer) => Promise<readonly Item[] | undefined>,
  compare: (one: Item, other: Item) => number,
): AsyncGenerator<Item[], void, void> {
  let cursors = layers.map((layer): Cursor<Item> => ({ layer, items: [], at: 0 }));
  const hasItem = ({ items, at }: Cursor<Item>): boolean => at < items.length;
  for (;;) {
    for (const cursor of cursors) {
      while (!hasItem(cursor)) {
        const items = await read(cursor.layer);
        if (items === undefined) break;
        cursor.items = items;
        cursor.at = 0;
      }
    }
    cursors = cursors.filter(hasItem);
    if (cursors.length === 0) return;
    const batch: Item[] = [];
    while (cursors.every(hasItem)) batch.push(takeLowest(cursors, compare));
    yield batch;
  }
}

/** Every cursor must have an item. Of equal items, the last cursor's is returned, and all are consumed. */
function takeLowest<Item>(cursors: readonly Cursor<Item>[], compare: (one: Item, other: Item) => number): Item {
  const itemOf = ({ items, at }: Cursor<Item>): Item => items[at] as Item;
  const lowest = itemOf(cursors.reduce((best, each) => (compare(itemOf(each), itemOf(best)) <= 0 ? each : best)));
  for (const cursor of cursors) if (itemOf(cursor) === lowest || compare(itemOf(cursor), lowest) === 0) cursor.at++;
  return lowest;
}
