/**
 * @module
 * The console's search, and the starts of values in its lists.
 */

import { expect } from "chai";
import { afterEach, beforeEach, describe, it } from "mocha";
import { ConsoleClient } from "../../../../src/console/api/console-client.ts";
import { PageStarts, readKeyPage } from "../../../../src/console/views/keys/model/browse.ts";
import {
  noProgress,
  type SearchProgress,
  searchAgain,
  searchRound,
} from "../../../../src/console/views/keys/model/search.ts";
import { bytes, KeyStage, latin1 } from "../../../support/server/key-stage.ts";

const options = { level: "linearizable" } as const;
const mebibyte = 1024 * 1024;
const keysOf = (count: number): string[] => Array.from({ length: count }, (_, at) => `k/${10_000 + at}`);

describe("the console's search and value starts", () => {
  const stage = new KeyStage();
  let store: ConsoleClient;
  beforeEach(() => {
    store = new ConsoleClient({ endpoints: [stage.url] });
  });
  afterEach(() => store.close());

  async function round(text: string, from = noProgress): Promise<SearchProgress> {
    let progress = from;
    for await (progress of searchRound(store, { prefix: bytes("k/"), text }, from, options));
    return progress;
  }

  it("does not pause if the 10 000th key is the last", async () => {
    stage.put([...keysOf(10_000), "l"]);
    expect(await round("none")).to.include({ keys: 10_000, isComplete: true });
  });

  it("pauses after 16 MiB, continues with the next key, and keeps only the start of a match", async () => {
    stage.put(keysOf(20), "v".repeat(mebibyte));
    const paused = await round("V");
    expect(paused).to.include({ keys: 16, isComplete: false });
    const { matches, isComplete } = await round("V", paused);
    expect([matches.map(({ name }) => latin1(name)), isComplete]).to.deep.equal([keysOf(20), true]);
    for (const { start } of matches) expect(start.buffer.byteLength).to.be.below(100);
  });

  it("searches a written key again only within the part that it has searched", async () => {
    stage.put(["k/a", "k/c"], "needle");
    const paused = { ...(await round("needle")), isComplete: false };
    stage.put(["j", "k/b", "k/d"], "needle");
    let progress: SearchProgress = paused;
    for (const key of ["j", "k/b", "k/d"]) {
      const query = { prefix: bytes("k/"), text: "needle" };
      progress = await searchAgain(store, query, progress, { key: bytes(key), keysAdded: 1 }, options);
    }
    const { matches, keys } = await round("needle", progress);
    expect([matches.map(({ name }) => latin1(name)), keys]).to.deep.equal([["k/a", "k/b", "k/c", "k/d"], 4]);
  });

  it("reads the starts of a page that exceeds one response, and then only those that change", async () => {
    stage.put([...keysOf(20), "k/10005/inner"], "v".repeat(mebibyte));
    const position = { prefix: bytes("k/"), from: undefined, isFlat: false };
    const starts = new PageStarts();
    const limits: unknown[] = [];
    const read: typeof store.read = (path, pairs, given) => {
      limits.push(pairs.find((pair) => pair.startsWith("limit=")));
      return store.read(path, pairs, given);
    };
    const load = async (): Promise<string> => {
      const { rows } = await starts.addTo(await readKeyPage(store, position, options), { read }, position, options);
      return rows.map(({ start }) => (start === undefined ? "/" : latin1(start).charAt(0))).join("");
    };
    expect(await load()).to.equal(`vvvvvv/${"v".repeat(14)}`);
    expect(limits.splice(0)).to.have.length(2);
    stage.put(["k/10001"], "w");
    expect(await load()).to.equal(`vwvvvv/${"v".repeat(14)}`);
    expect(limits).to.deep.equal(["limit=1"]);
  });
});
