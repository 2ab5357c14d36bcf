/**
 * @module
 * Builds the JSON pages of listings incrementally, within a size limit for each page and for all together.
 */

import type { ByteBudget } from "../../../base/async/byte-budget.ts";
import { BalsaError } from "../../../base/errors/balsa-error.ts";
import type { PageSink } from "../../service/reads.ts";
import type { Exchange } from "../exchange/exchange.ts";

/** A page ends with the item that reaches this size, even if its item limit allows more. */
const pageBytesMax = 16 * 1024 * 1024;
/** Text is encoded in chunks of this size. */
const chunkLength = 64 * 1024;

interface PageEnvelope {
  readonly revision: number | undefined;
  /** The name of the JSON field that holds the items. */
  readonly name: string;
  /** The cursor of the next page; undefined on the last. */
  readonly rest: string | undefined;
}

export class Page<Item> implements PageSink<Item> {
  readonly #exchange: Exchange;
  readonly #budget: ByteBudget;
  readonly #itemsMax: number;
  readonly #encode: (item: Item) => string;
  readonly #chunks: Buffer[] = [];
  #text = "";
  #items = 0;
  #bytes = 0;
  #responded = false;

  /** `encode` returns JSON. */
  constructor(exchange: Exchange, budget: ByteBudget, itemsMax: number, encode: (item: Item) => string) {
    this.#encode = encode;
    this.#exchange = exchange;
    this.#budget = budget;
    this.#itemsMax = itemsMax;
  }

  get isFull(): boolean {
    return this.#items >= this.#itemsMax || this.#bytes + this.#text.length >= pageBytesMax;
  }

  /** Throws OVERLOADED. */
  add(item: Item): void {
    const json = this.#encode(item);
    this.#text += this.#items === 0 ? json : `,${json}`;
    this.#items++;
    if (this.#text.length >= chunkLength) this.#flushText();
  }

  respond({ revision, name, rest }: PageEnvelope, headers: string[]): void {
    this.#flushText();
    const before = `{${revision === undefined ? "" : `"revision":${revision},`}${JSON.stringify(name)}:[`;
    const after = rest === undefined ? "]}" : `],"cursor":${JSON.stringify(rest)}}`;
    headers.push("Content-Type", "application/json", "Cache-Control", "no-store");
    const reserved = this.#bytes;
    this.#responded = true;
    const { response } = this.#exchange;
    if (response.destroyed) this.#budget.release(reserved);
    else response.once("close", () => this.#budget.release(reserved));
    this.#exchange.sendChunks(200, headers, [Buffer.from(before), ...this.#chunks, Buffer.from(after)]);
  }

  /** Releases the page's bytes from the budget, unless its response will. */
  close(): void {
    if (!this.#responded) this.#budget.release(this.#bytes);
    this.#chunks.length = 0;
  }

  #flushText(): void {
    const chunk = Buffer.from(this.#text);
    if (!this.#budget.grow(this.#bytes, chunk.length))
      throw new BalsaError("OVERLOADED", "too many listings are being sent by this node");
    this.#text = "";
    this.#bytes += chunk.length;
    this.#chunks.push(chunk);
  }
}
