import { copyFileSync, existsSync, readdirSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect } from "chai";
import { describe, it } from "mocha";
import { flipInPlace } from "../../../../scripts/torture/running-damages.ts";
import { TableWatch } from "../../../../src/actors/store/table-watch.ts";
import { DamageError } from "../../../../src/base/errors/balsa-error.ts";
import { LevelStateStorage } from "../../../../src/storage/state/level-state-storage.ts";
import { fakeClocks } from "../../../support/fake-clock.ts";
import { skip } from "../../../support/host/platform.ts";
import { temporaryDirectory } from "../../../support/host/temporary.ts";
import { failureOf, untilTrue } from "../../../support/until.ts";
import { bytes, cleansUp, cleanUp } from "../../storage/state/support.ts";

const minuteMs = 60_000;

/** Writes about a megabyte, and merges it into tables. */
async function writeTables(level: LevelStateStorage): Promise<void> {
  // A key may look like a line of LevelDB's list of tables.
  const keys = ["\n 999:1[", ...Array.from({ length: 1000 }, (_, at) => `key ${at}`)];
  await level.write(keys.map((key) => ({ key: bytes(key), value: new Uint8Array(1000) })));
  await level.reclaim(Uint8Array.of(0), Uint8Array.of(255));
}

async function setUp(listing?: (live: readonly string[]) => readonly string[]) {
  const directory = temporaryDirectory();
  const level = await LevelStateStorage.open(directory);
  cleanUp(() => level.close());
  await writeTables(level);
  const seen = { listings: 0, failures: [] as unknown[], warnings: [] as string[] };
  const watch = new TableWatch({
    liveTables() {
      seen.listings++;
      return listing?.(level.liveTables()) ?? level.liveTables();
    },
    fail: (cause) => seen.failures.push(cause),
    warn: (message) => seen.warnings.push(message),
  });
  cleanUp(() => watch.close());
  const [table = expect.fail("there is no table")] = level.liveTables();
  return { directory, level, watch, seen, table };
}

describe("the inspection of a running node's tables", () => {
  const fakeClock = fakeClocks();
  cleansUp();

  it("lists exactly the tables of a LevelDB at rest", async () => {
    const { directory, level } = await setUp();
    const names = readdirSync(directory).filter((name) => name.endsWith(".ldb"));
    expect(level.liveTables()).to.have.members(names.map((name) => join(directory, name)));
  });

  for (const [part, offsetIn] of Object.entries({ row: () => 500_000, footer: (size: number) => size - 1 }))
    it(`finds a flipped bit in a ${part}, and names the table`, async () => {
      const { watch, table } = await setUp();
      await watch.inspect();
      flipInPlace({ path: table, offset: offsetIn(statSync(table).size) }, 3);
      const error = await failureOf(watch.inspect());
      expect(error).to.be.instanceOf(DamageError);
      expect(String(error)).to.contain(table);
    });

  it("ignores unfinished and replaced tables", async () => {
    const { directory, watch, seen, table } = await setUp();
    writeFileSync(join(directory, "000998.ldb"), "unfinished");
    copyFileSync(table, join(directory, "000999.ldb"));
    flipInPlace({ path: join(directory, "000999.ldb"), offset: 0 }, 0);
    await watch.inspect();
    expect(seen.warnings).to.deep.equal([]);
  });

  it("ignores the damage of a table that is no longer live afterwards", async () => {
    const { watch, seen, table } = await setUp((live) => (seen.listings === 1 ? live : []));
    flipInPlace({ path: table, offset: 0 }, 0);
    await watch.inspect();
    expect(seen.listings).to.equal(2);
  });

  it("goes on after a table that was deleted meanwhile", async () => {
    const { directory, watch, table } = await setUp((live) => [join(directory, "000001.ldb"), ...live]);
    flipInPlace({ path: table, offset: 0 }, 0);
    expect(await failureOf(watch.inspect())).to.be.instanceOf(DamageError);
  });

  it("raises no alarm beside merges", async () => {
    const { level, watch, seen } = await setUp();
    for (let round = 0; round < 10; round++) {
      const merged = new AbortController();
      const merging = writeTables(level).finally(() => merged.abort());
      while (!merged.signal.aborted) await watch.inspect();
      await merging;
    }
    expect(seen.warnings).to.deep.equal([]);
  });

  it("only warns of any other failure", async () => {
    const { directory, watch, seen } = await setUp(() => [join(directory, "a\0")]);
    await watch.inspect();
    expect(seen.warnings).to.have.length(1);
    expect(seen.warnings[0]).to.match(/tables were not inspected this time/);
  });

  it("runs every five minutes, until it finds damage", async () => {
    const { watch, seen, table } = await setUp();
    const clock = fakeClock();
    watch.start();
    for (const listings of [0, 1]) {
      await untilTrue("the next inspection is scheduled", () => clock.countTimers() === 1);
      clock.tick(5 * minuteMs - 1);
      expect([seen.listings, seen.failures]).to.deep.equal([listings, []]);
      if (listings === 1) flipInPlace({ path: table, offset: 0 }, 0);
      clock.tick(1);
    }
    await untilTrue("the node fails", () => seen.failures.length > 0);
    expect(seen.failures[0]).to.be.instanceOf(DamageError);
    expect(clock.countTimers()).to.equal(0);
  });

  it("pauses for 100 times its work, but does not count the time of a suspended host", async () => {
    const gone = Array.from({ length: 599 }, (_, at) => `/missing/${at}.ldb`);
    const { watch, seen } = await setUp(() => gone);
    const clock = fakeClock();
    // Each of the 600 steps seems to take an hour, and counts as 20 ms.
    let nowMs = 0;
    performance.now = () => (nowMs += 60 * minuteMs);
    await watch.inspect();
    watch.start();
    clock.tick(20 * minuteMs - 1);
    expect(seen.listings).to.equal(1);
    clock.tick(1);
    expect(seen.listings).to.equal(2);
  });

  it("stops within a table, and leaves no file open", async function () {
    if (!existsSync("/proc/self/fd")) skip(this, "there is no /proc to count open files");
    const { directory, watch, table } = await setUp(() => [join(directory, "copy")]);
    copyFileSync(table, join(directory, "copy"));
    flipInPlace({ path: join(directory, "copy"), offset: 900_000 }, 0);
    const openFiles = readdirSync("/proc/self/fd").length;
    let steps = 0;
    await watch.inspect(() => ++steps > 1);
    expect(readdirSync("/proc/self/fd").length).to.equal(openFiles);
  });
});
