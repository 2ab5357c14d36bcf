/**
 * @module
 * Builds the JSON pages of listings incrementally, within a size limit for each page and for all together.
 */

import type { ByteBudget } from "../../../base/async/byte-budget.ts";
import { BalsaError } from "../../../base/errors/balsa-error.ts";
import type { PageSink } from "../../service/reads.ts";
import type { Exchange } from "../exchange/exchange.ts";

const pageBytesDefault = 16 * 1024 * 1024;
/** Text is encoded in chunks of this size. */
const chunkLength = 64 * 1024;

interface PageEnvelope {
  readonly revision: number | undefined;
  /** Only for a history. */
  readonly since?: number;
  /** The name of the JSON field that holds the items. */
  readonly name: string;
  /** Whether the page has the field `folders`. */
  readonly hasFolders?: boolean;
  /** The cursor of the next page; undefined on the last. */
  readonly rest: string | undefined;
}

/** The elements of a JSON array: `chunks`, followed by `text`. */
interface Elements {
  readonly chunks: Buffer[];
  text: string;
  count: number;
}

export class ResponsePage<Item> implements PageSink<Item> {
  readonly #exchange: Exchange;
  readonly #budget: ByteBudget;
  readonly #itemsMax: number;
  readonly #bytesMax: number;
  readonly #encode: (item: Item) => string;
  readonly #items: Elements = { chunks: [], text: "", count: 0 };
  readonly #folders: Elements = { chunks: [], text: "", count: 0 };
  #bytes = 0;
  #responded = false;

  /** `encode` returns JSON. The page ends with the item that reaches `bytesMax`, even if `itemsMax` allows more. */
  constructor(
    exchange: Exchange,
    budget: ByteBudget,
    itemsMax: number,
    encode: (item: Item) => string,
    bytesMax: number = pageBytesDefault,
  ) {
    this.#bytesMax = bytesMax;
    this.#encode = encode;
    this.#exchange = exchange;
    this.#budget = budget;
    this.#itemsMax = itemsMax;
  }

  get isFull(): boolean {
    const bytes = this.#bytes + this.#items.text.length + this.#folders.text.length;
    return this.#items.count + this.#folders.count >= this.#itemsMax || bytes >= this.#bytesMax;
  }

  /** Throws OVERLOADED. */
  add(item: Item): void {
    this.#append(this.#items, this.#encode(item));
  }

  /** A folder counts as an item towards the limits. Throws OVERLOADED. */
  addFolder(json: string): void {
    this.#append(this.#folders, json);
  }

  respond({ revision, since, name, hasFolders = false, rest }: PageEnvelope, headers: string[]): void {
    this.#flushText(this.#items);
    if (hasFolders) this.#flushText(this.#folders);
    const folders = hasFolders ? [Buffer.from('],"folders":['), ...this.#folders.chunks] : [];
    const before = JSON.stringify({ revision, since, [name]: [] }).slice(0, -"]}".length);
    const after = rest === undefined ? "]}" : `],"cursor":${JSON.stringify(rest)}}`;
    headers.push("Content-Type", "application/json", "Cache-Control", "no-store");
    const reserved = this.#bytes;
    this.#responded = true;
    const { response } = this.#exchange;
    if (response.destroyed) this.#budget.release(reserved);
    else response.once("close", () => this.#budget.release(reserved));
    this.#exchange.sendChunks(200, headers, [
      Buffer.from(before),
      ...this.#items.chunks,
      ...folders,
      Buffer.from(after),
    ]);
  }

  /** Releases the page's bytes from the budget, unless its response will. */
  close(): void {
    if (!this.#responded) this.#budget.release(this.#bytes);
    this.#items.chunks.length = 0;
    this.#folders.chunks.length = 0;
  }

  #append(elements: Elements, json: string): void {
    elements.text += elements.count === 0 ? json : `,${json}`;
    elements.count++;
    if (elements.text.length >= chunkLength) this.#flushText(elements);
  }

  #flushText(elements: Elements): void {
    const chunk = Buffer.from(elements.text);
    if (!this.#budget.grow(this.#bytes, chunk.length))
      throw new BalsaError("OVERLOADED", "too many listings are being sent by this node");
    elements.text = "";
    this.#bytes += chunk.length;
    elements.chunks.push(chunk);
  }
}
