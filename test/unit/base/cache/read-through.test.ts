/**
 * @module
 * The read-through cache, on a fake clock.
 */

import { expect } from "chai";
import { describe, it } from "mocha";
import { systemClock } from "../../../../src/base/async/clock.ts";
import { type CacheBounds, type Load, type Loaded, ReadThrough } from "../../../../src/base/cache/read-through.ts";
import type { BalsaError } from "../../../../src/base/errors/balsa-error.ts";

const bounds: CacheBounds = { bytesMax: 100, ttlMs: 1_000, staleMs: 0, missingMs: 50 };

class Fixture {
  nowMs = 0;
  loads = 0;
  readonly tally = { evictions: 0, deduplicatedLoads: 0 };
  readonly cache: ReadThrough<string>;

  constructor(changes: Partial<CacheBounds> = {}) {
    const clock = { ...systemClock, monotonic: () => this.nowMs };
    this.cache = new ReadThrough<string>({ ...bounds, ...changes }, { counters: this.tally, clock });
  }

  source(value: string | null, keepMs?: number): Load<string> {
    return () => {
      this.loads++;
      const loaded: Loaded<string> = { value, bytes: value?.length ?? 0 };
      return Promise.resolve(keepMs === undefined ? loaded : { ...loaded, keepMs });
    };
  }

  get counts(): object {
    const { bytes, entries } = this.cache;
    return { bytes, entries, ...this.tally };
  }

  async get(key: string, load: Load<string>): Promise<string | null> {
    const kept = this.cache.peek(key);
    if (kept !== undefined && this.cache.needsRefresh(key, kept)) this.cache.refresh(key, load);
    return (kept ?? (await this.cache.load(key, load))).value;
  }
}

/** A load that the test completes. */
class HeldLoad {
  end: (value: string) => void = () => undefined;
  fail: (cause: Error) => void = () => undefined;
  readonly load: Load<string>;

  constructor() {
    const result = new Promise<Loaded<string>>((resolve, reject) => {
      this.end = (value) => resolve({ value, bytes: value.length });
      this.fail = reject;
    });
    this.load = () => result;
  }
}

async function rejection(promise: Promise<unknown>): Promise<Error> {
  return await promise.then(
    () => expect.fail("it did not reject"),
    (cause: Error) => cause,
  );
}

describe("a read-through cache", () => {
  it("loads a key once while it is fresh", async () => {
    const scene = new Fixture();
    expect(await scene.get("a", scene.source("1"))).to.equal("1");
    scene.nowMs = 999;
    expect(await scene.get("a", scene.source("2"))).to.equal("1");
    scene.nowMs = 1_000;
    expect(await scene.get("a", scene.source("2"))).to.equal("2");
    expect(scene.loads).to.equal(2);
  });

  it("counts the bytes of keys and values, and evicts the least recently used first", async () => {
    const scene = new Fixture();
    for (const key of ["a", "b"]) await scene.get(key, scene.source("x".repeat(49)));
    expect(scene.cache.bytes).to.equal(100);
    await scene.get("a", scene.source("never"));
    await scene.get("c", scene.source("y"));
    expect(scene.counts).to.deep.equal({ bytes: 52, entries: 2, evictions: 1, deduplicatedLoads: 0 });
    expect(scene.cache.peek("b")).to.equal(undefined);
  });

  it("returns a value above its size limit without caching it or evicting others", async () => {
    const scene = new Fixture();
    await scene.get("a", scene.source("1"));
    expect(await scene.get("b", scene.source("x".repeat(100)))).to.have.length(100);
    expect(scene.counts).to.include({ bytes: 2, entries: 1, evictions: 0 });
  });

  it("bounds the number of entries too, since each costs more than its bytes", async () => {
    const scene = new Fixture({ bytesMax: 10_000 });
    for (let at = 0; at < 1_500; at++) await scene.get(String(at), scene.source(""));
    expect(scene.counts).to.include({ entries: 1_024, evictions: 476 });
  });

  it("briefly caches that a key does not exist", async () => {
    const scene = new Fixture();
    expect(await scene.get("a", scene.source(null))).to.equal(null);
    scene.nowMs = 49;
    expect(await scene.get("a", scene.source("1"))).to.equal(null);
    scene.nowMs = 50;
    expect(await scene.get("a", scene.source("1"))).to.equal("1");
  });

  it("caches another node's value no longer than that node allows", async () => {
    const scene = new Fixture({ staleMs: 1_000 });
    await scene.get("a", scene.source("1", 10));
    scene.nowMs = 10;
    expect(await scene.get("a", scene.source("2", 0))).to.equal("2");
    expect(await scene.get("a", scene.source("3"))).to.equal("3");
  });

  it("serves an expired value while it reloads, if allowed", async () => {
    const scene = new Fixture({ staleMs: 500 });
    await scene.get("a", scene.source("1"));
    scene.nowMs = 1_100;
    const again = new HeldLoad();
    expect(await scene.get("a", again.load)).to.equal("1");
    expect(await scene.get("a", scene.source("never"))).to.equal("1");
    const joined = scene.cache.load("a", scene.source("never"));
    again.end("2");
    await joined;
    expect(await scene.get("a", scene.source("never"))).to.equal("2");
    expect(scene.loads).to.equal(1);
  });

  it("reloads and waits when the value may no longer be served", async () => {
    const scene = new Fixture({ staleMs: 500 });
    await scene.get("a", scene.source("1"));
    scene.nowMs = 1_500;
    expect(await scene.get("a", scene.source("2"))).to.equal("2");
  });
});

describe("a load with many waiting callers", () => {
  it("runs once, and counts the callers that share it", async () => {
    const scene = new Fixture();
    const source = new HeldLoad();
    const waiting = Array.from({ length: 1_000 }, () => scene.get("a", source.load));
    source.end("1");
    expect(new Set(await Promise.all(waiting))).to.deep.equal(new Set(["1"]));
    expect(scene.tally.deduplicatedLoads).to.equal(999);
  });

  it("fails for all of them, and the next caller loads again", async () => {
    const scene = new Fixture();
    const source = new HeldLoad();
    const waiting = [scene.get("a", source.load), scene.get("a", source.load)].map(rejection);
    source.fail(new Error("no source"));
    for (const cause of await Promise.all(waiting)) expect(cause.message).to.equal("no source");
    expect(await scene.get("a", scene.source("1"))).to.equal("1");
  });

  it("continues for the others when one caller times out", async () => {
    const scene = new Fixture();
    const source = new HeldLoad();
    const deferrable = scene.cache.load("a", source.load);
    const hurried = (await rejection(scene.cache.load("a", source.load, 1))) as BalsaError;
    expect(hurried.code).to.equal("TIMEOUT");
    source.end("1");
    expect((await deferrable).value).to.equal("1");
  });

  it("is not cached if the key was invalidated meanwhile, and later callers do not join it", async () => {
    const scene = new Fixture();
    const [before, after] = [new HeldLoad(), new HeldLoad()];
    const early = scene.get("a", before.load);
    scene.cache.invalidate("a");
    const late = scene.get("a", after.load);
    after.end("new");
    expect(await late).to.equal("new");
    before.end("old");
    expect(await early).to.equal("old");
    expect(await scene.get("a", scene.source("never"))).to.equal("new");
  });

  it("is not cached if all keys were invalidated meanwhile", async () => {
    const scene = new Fixture();
    const source = new HeldLoad();
    const early = scene.get("a", source.load);
    scene.cache.invalidateAll();
    source.end("old");
    expect(await early).to.equal("old");
    expect(scene.cache.peek("a")).to.equal(undefined);
  });
});
