import { Readable } from "node:stream";
import { setImmediate } from "node:timers/promises";
import { expect } from "chai";
import { listBackups, writeMarker } from "../../../src/auto/backups/destination.ts";
import { watchedStore } from "../../../src/auto/backups/watched-store.ts";
import type { BackupStore } from "../../../src/index.ts";
import { type FakeClock, fakeClocks } from "../../support/fake-clock.ts";
import { failureOf } from "../../support/until.ts";

const { signal } = new AbortController();
const minuteMs = 60_000;
const twoChunks = (): Readable => Readable.from([Buffer.of(1), Buffer.of(2)]);

describe("a store that hangs and ignores its signal", () => {
  const startClock = fakeClocks();
  let clock: FakeClock;
  let warnings: string[];
  let signals: AbortSignal[];
  beforeEach(() => {
    [clock, warnings, signals] = [startClock(), [], []];
  });

  const hang = (own: AbortSignal): Promise<never> => new Promise(() => signals.push(own));

  function watched(methods: Partial<BackupStore> = {}, hasTimeLimits = true): BackupStore {
    const store: BackupStore = {
      location: "memory",
      async *list(own) {
        yield await hang(own);
      },
      async *read(_name, own) {
        yield Buffer.of(1);
        await hang(own);
      },
      write: (_name, _chunks, own) => hang(own),
      delete: (_name, own) => hang(own),
    };
    return watchedStore({ ...store, ...methods }, { warn: (message) => warnings.push(message), hasTimeLimits });
  }

  async function pass(ms: number): Promise<void> {
    await setImmediate();
    clock.tick(ms);
  }

  const calls: readonly (readonly [string, number, (store: BackupStore) => Promise<unknown>])[] = [
    [
      "list the backups",
      2,
      (store) => listBackups(store, { name: "shop", isAlone: false, keep: 7, everyMs: 1_000 }, signal),
    ],
    ["read a.balsa", 2, (store) => Readable.from(store.read("a.balsa", signal)).toArray()],
    ["write a.balsa", 15, (store) => store.write("a.balsa", twoChunks(), signal)],
    ["write a.late", 2, (store) => writeMarker(store, "a.late", signal)],
    ["delete a.balsa", 2, (store) => store.delete("a.balsa", signal)],
  ];
  for (const [action, minutes, call] of calls) {
    it(`gets a warning after 30 s, and fails to ${action} after ${minutes} minutes`, async () => {
      const failure = failureOf(call(watched()));
      await pass(30_000);
      expect(warnings).to.eql([`still waiting for memory to ${action}, after 30 s without progress`]);
      await pass(minutes * minuteMs - 30_001);
      expect(signals[0]?.aborted).to.equal(false);
      await pass(1);
      expect(String(await failure)).to.include(`no progress for ${minutes} minutes`);
      expect([signals[0]?.aborted, clock.countTimers()]).to.eql([true, 0]);
    });
  }

  it("gets only the warning without time limits", async () => {
    void watched({}, false).delete("a.balsa", signal);
    await pass(60 * minuteMs);
    expect([warnings.length, signals[0]?.aborted]).to.eql([1, false]);
  });

  it("cannot complete a file after its write has failed", async () => {
    let source: AsyncIterator<Uint8Array> | undefined;
    const write: BackupStore["write"] = async (_name, chunks, own) => {
      source = chunks[Symbol.asyncIterator]();
      await source.next();
      await hang(own);
    };
    const failure = failureOf(watched({ write }).write("a.balsa", Readable.from([Buffer.of(1)]), signal));
    await pass(15 * minuteMs);
    expect(await failureOf(source?.next() ?? expect.fail())).to.equal(await failure);
  });

  it("differs from a slow one, which may take any time", async () => {
    async function* read(): AsyncGenerator<Uint8Array> {
      for (let count = 0; count < 100; count++) yield await pass(29_000).then(() => Buffer.of(count));
    }
    const write: BackupStore["write"] = async (_name, chunks) => {
      await Readable.from(chunks).toArray();
    };
    const store = watched({ read, write });
    await store.write("b.balsa", store.read("a.balsa", signal), signal);
    expect([warnings, clock.countTimers()]).to.eql([[], 0]);
  });
});

describe("the listings of a store", () => {
  let files: Set<string>;
  let hidden: Set<string>;
  let reads: string[];
  let reports: boolean[];
  let warnings: string[];
  let beforeRead: () => Promise<void>;
  let store: BackupStore;

  beforeEach(() => {
    [files, hidden, reads, reports, warnings] = [new Set(), new Set(), [], [], []];
    beforeRead = async () => undefined;
    const memory: BackupStore = {
      location: "memory",
      async *list() {
        yield* [...files].filter((name) => !hidden.has(name));
      },
      async *read(name) {
        reads.push(name);
        await beforeRead();
        if (!files.has(name)) throw new Error("no such file");
        if (name.endsWith(".balsa")) yield Buffer.of(1);
      },
      write: async (name) => void files.add(name),
      delete: async (name) => void files.delete(name),
    };
    const warn = (message: string): number => warnings.push(message);
    store = watchedStore(memory, { warn, hasTimeLimits: true, onListed: (hides) => reports.push(hides) });
  });

  async function list(): Promise<string[]> {
    const names = await Readable.from(store.list(signal)).toArray();
    await setImmediate();
    return names;
  }

  for (const name of ["a.balsa", "a.alive"]) {
    it(`are reported while they hide ${name}, although a later file of another kind is listed`, async () => {
      for (const each of [name, "b.changes"]) await writeMarker(store, each, signal);
      await list();
      hidden.add(name);
      expect([await list(), await list()]).to.eql([["b.changes"], ["b.changes"]]);
      hidden.clear();
      await list();
      expect(reports).to.eql([false, true, true, false]);
      expect(warnings).to.eql([`memory holds ${name}, but does not list it. A restore can miss such files`]);
    });
  }

  it("may lack deleted files, which cost one read if another instance has deleted them", async () => {
    for (const name of ["own.alive", "other.changes"]) await writeMarker(store, name, signal);
    await store.delete("own.alive", signal);
    files.delete("other.changes");
    await list();
    await list();
    expect([reports, warnings, reads]).to.eql([[false, false], [], ["other.changes"]]);
  });

  it("may lack a file that was written after their start", async () => {
    files.add("a.balsa");
    for await (const _ of store.list(signal)) await writeMarker(store, "b.balsa", signal);
    await setImmediate();
    expect([reports, reads]).to.eql([[false], []]);
  });

  it("do not wait for the read of a missing file, and start no second one", async () => {
    let release = (): void => undefined;
    beforeRead = () =>
      new Promise((resolve) => {
        release = resolve;
      });
    await writeMarker(store, "a.balsa", signal);
    hidden.add("a.balsa");
    expect([await list(), await list(), reads, reports]).to.eql([[], [], ["a.balsa"], []]);
    release();
    await setImmediate();
    expect(reports).to.eql([true]);
  });
});
