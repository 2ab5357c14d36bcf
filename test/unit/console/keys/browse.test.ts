/**
 * @module
 * Pages of keys and folders, and the URL that names one.
 */

import { expect } from "chai";
import { describe, it } from "mocha";
import { Random } from "../../../../scripts/stage/random.ts";
import type { KeyClient } from "../../../../src/client/key-client.ts";
import { parseRoute } from "../../../../src/console/ui/route.ts";
import { pageRows, previousFrom, readPage } from "../../../../src/console/views/keys/model/browse.ts";
import { type KeysRoute, keysHref, keysRouteOf } from "../../../../src/console/views/keys/model/keys-route.ts";

const options = { level: "linearizable" } as const;
const bytes = (text: string): Uint8Array => Uint8Array.from(Buffer.from(text, "latin1"));
const latin1 = (key: Uint8Array | string): string => Buffer.from(key).toString("latin1");

/** Lists `count` keys, which `keyAt` returns in order. Each request sees a newer revision, unless it names one. */
function storeOf(count: number, keyAt: (index: number) => string): Pick<KeyClient, "keysPage"> & { reads: number[] } {
  const indexOf = (bound: Uint8Array | string): number => {
    expect(bound.length).to.be.within(1, 4096);
    let [low, high] = [0, count];
    while (low < high) {
      const middle = (low + high) >> 1;
      if (keyAt(middle) < latin1(bound)) low = middle + 1;
      else high = middle;
    }
    return low;
  };
  const reads: number[] = [];
  return {
    reads,
    async keysPage({ start, end }, { limit = 0, order, revision = reads.length + 1 } = {}) {
      const [from, to] = [start === undefined ? 0 : indexOf(start), end === undefined ? count : indexOf(end)];
      reads.push(revision);
      const items = Array.from({ length: Math.min(limit, to - from) }, (_, at) => {
        const key = bytes(keyAt(order === "desc" ? to - 1 - at : from + at));
        return { key, createRevision: 1, modRevision: 1, version: 1, lease: null };
      });
      return { revision, items, ...(to - from > limit && { cursor: "more" }) };
    },
  };
}

describe("the console's pages of keys", () => {
  it("lists a million keys in folders with one request per row, at one revision", async () => {
    const store = storeOf(1_000_000, (index) => String(1_000_000 + index).replace(/^1(..)/, "$1/"));
    const page = await readPage(store, { prefix: bytes(""), from: undefined, isFlat: false }, options);
    expect(page.rows.map(({ name }) => latin1(name)).slice(0, 2)).to.deep.equal(["00/", "01/"]);
    expect(page.next).to.deep.equal(bytes(`${pageRows}/`));
    expect(store.reads).to.deep.equal(Array(pageRows + 1).fill(1));
  });

  it("reads a page in the middle of a million keys with one request", async () => {
    const store = storeOf(1_000_000, (index) => `k${1_000_000 + index}`);
    const page = await readPage(store, { prefix: bytes("k"), from: bytes("k1500000"), isFlat: false }, options);
    expect([page.rows.length, page.next, store.reads.length]).to.deep.equal([pageRows, bytes("k1500050"), 1]);
  });

  it("continues after a key of the greatest length", async () => {
    const keys = [...Array.from({ length: pageRows }, (_, at) => `a/${100 + at}`), "b".repeat(4096), "c"];
    const store = storeOf(keys.length, (index) => keys[index] ?? "");
    const { rows } = await readPage(store, { prefix: bytes(""), from: undefined, isFlat: false }, options);
    expect(rows.map(({ name }) => name.length)).to.deep.equal([2, 4096, 1]);
  });

  for (const [seed, prefix] of ["", "/", "a", "\xff", "\xff/"].entries())
    it(`shows every row once, forwards and backwards (seed ${seed})`, async () => {
      const random = new Random(seed + 1);
      const letter = (): string => random.pick(["/", "\0", ".", "0", "a", "\xff"]);
      const randomKey = (): string =>
        random.pick(["", prefix]) + Array.from({ length: 1 + random.below(5) }, letter).join("");
      const keys = [...new Set(Array.from({ length: 600 }, randomKey))].sort();
      const store = storeOf(keys.length, (index) => keys[index] ?? "");
      for (const isFlat of [false, true]) {
        const rowOf = (key: string): string =>
          key.slice(0, (!isFlat && key.indexOf("/", prefix.length) + 1) || undefined);
        const names: string[] = [];
        let from: Uint8Array | undefined;
        do {
          const position = { prefix: bytes(prefix), from, isFlat };
          const { rows, next } = await readPage(store, position, options);
          names.push(...rows.map(({ name }) => latin1(name)));
          if (next !== undefined)
            expect(await previousFrom(store, { ...position, from: next }, options)).to.deep.equal(from);
          from = next;
        } while (from !== undefined);
        expect(names).to.deep.equal([...new Set(keys.filter((key) => key.startsWith(prefix)).map(rowOf))]);
        expect(names.length).to.be.above(pageRows);
      }
    });
});

describe("the URL of the console's Keys view", () => {
  const routeOf = (href: string, read = [""]): KeysRoute =>
    keysRouteOf(parseRoute(href).params, {
      name: null,
      mode: "off",
      admin: false,
      observe: false,
      read: read.map(bytes),
      write: [],
    });

  it("holds any bytes", () => {
    for (const text of ["..", "a//b", "\xff\0/", "a+b &#%2F?=", "\xef\xbb\xbfbom", "\r\n"]) {
      const route = { prefix: bytes(text), from: bytes(`${text}a`), key: bytes(text), isFlat: true, isNew: false };
      expect(routeOf(new URL(keysHref(route), "http://localhost").hash)).to.deep.equal(route);
    }
  });

  it("starts at the only prefix that a token may read, and above several", () => {
    expect(routeOf("#/keys", ["app/", "app/a/", "app/"]).prefix).to.deep.equal(bytes("app/"));
    expect(routeOf("#/keys", ["app/", "web/"]).prefix).to.deep.equal(bytes(""));
  });

  it("opens a key in its folder, or in the part of it that the token may read", () => {
    expect(routeOf("#/keys?key=app/config&prefix=web/").prefix).to.deep.equal(bytes("app/"));
    expect(routeOf("#/keys?key=app/config", ["app/con"]).prefix).to.deep.equal(bytes("app/con"));
  });

  it("ignores malformed base64, an empty key, and a page outside the prefix", () => {
    expect(routeOf("#/keys?prefix=a/&from=b&keyBase64==")).to.include({ from: undefined, key: undefined });
    expect(routeOf("#/keys?key=").key).to.equal(undefined);
  });
});
