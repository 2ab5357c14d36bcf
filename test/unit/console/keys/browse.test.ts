/**
 * @module
 * Pages of keys and folders, and the URL that names one.
 */

import { expect } from "chai";
import { afterEach, beforeEach, describe, it } from "mocha";
import { Random } from "../../../../scripts/stage/random.ts";
import { ConsoleClient } from "../../../../src/console/api/console-client.ts";
import { parseRoute } from "../../../../src/console/ui/route.ts";
import { pageRows, previousFrom, readKeyPage } from "../../../../src/console/views/keys/model/browse.ts";
import { type KeysRoute, keysHref, parseKeysRoute } from "../../../../src/console/views/keys/model/keys-route.ts";
import { bytes, KeyStage, latin1 } from "../../../support/server/key-stage.ts";

const options = { level: "linearizable" } as const;

describe("the console's pages of keys", () => {
  const stage = new KeyStage();
  let store: ConsoleClient;
  beforeEach(() => {
    store = new ConsoleClient({ endpoints: [stage.url] });
  });
  afterEach(() => store.close());

  it("reads a page in the middle of many folders without the keys in them", async () => {
    stage.put(Array.from({ length: 2_000 }, (_, at) => `k/${100 + (at % 200)}/${at}`));
    const page = await readKeyPage(store, { prefix: bytes("k/"), from: bytes("k/200/"), isFlat: false }, options);
    expect([page.rows[0], page.next]).to.deep.equal([{ kind: "folder", name: bytes("k/200/") }, bytes("k/250/")]);
    expect(stage.node.view.scannedRows).to.be.below(2 * pageRows);
  });

  it("continues after a key of the greatest length", async () => {
    const keys = [...Array.from({ length: pageRows }, (_, at) => `a/${100 + at}`), "b".repeat(4096), "c"];
    stage.put(keys);
    const { rows } = await readKeyPage(store, { prefix: bytes(""), from: undefined, isFlat: false }, options);
    expect(rows.map(({ name }) => name.length)).to.deep.equal([2, 4096, 1]);
  });

  for (const [seed, prefix] of ["", "/", "a", "\xff", "\xff/"].entries())
    it(`shows every row once, forwards and backwards (seed ${seed})`, async () => {
      const random = new Random(seed + 1);
      const letter = (): string => random.pick(["/", "\0", ".", "0", "a", "\xff"]);
      const randomKey = (): string =>
        random.pick(["", prefix]) + Array.from({ length: 1 + random.below(5) }, letter).join("");
      const keys = [...new Set(Array.from({ length: 600 }, randomKey))].sort();
      stage.put(keys);
      for (const isFlat of [false, true]) {
        const rowOf = (key: string): string =>
          key.slice(0, (!isFlat && key.indexOf("/", prefix.length) + 1) || undefined);
        const names: string[] = [];
        let from: Uint8Array | undefined;
        do {
          const position = { prefix: bytes(prefix), from, isFlat };
          const { rows, next } = await readKeyPage(store, position, options);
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
    parseKeysRoute(parseRoute(href).params, {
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
    expect(routeOf("#/keys?keyBase64=a_b_").key).to.equal(undefined);
    expect(routeOf("#/keys?key=").key).to.equal(undefined);
  });
});
