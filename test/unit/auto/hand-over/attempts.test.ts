import { setImmediate } from "node:timers/promises";
import { expect } from "chai";
import { finalSilenceMsOf, silenceMsOf } from "../../../../src/auto/backups/attempts.ts";
import { retrier } from "../../../../src/auto/backups/final-backup.ts";
import { sleep } from "../../../../src/base/async/timer.ts";
import { fakeClocks } from "../../../support/fake-clock.ts";

describe("the attempts at a final backup's upload", () => {
  const startClock = fakeClocks();
  const hang = (): Promise<never> => new Promise(() => undefined);
  const fail = (): Promise<never> => Promise.reject(new Error("503"));

  /** Runs `attempt` with its number until the retries end. Times count from the start. */
  async function run(
    attempt: (count: number, onProgress: () => void) => Promise<unknown>,
    graceMs?: number,
    backupMs = 0,
    isOnce = false,
  ) {
    const clock = startClock();
    const startMs = performance.now();
    const elapsedMs = (): number => performance.now() - startMs;
    const seen = { startsMs: [] as number[], abortsMs: [] as number[], warnings: [] as string[] };
    let outcome: string | undefined;
    const retry = retrier({ graceMs, stopAtMs: null }, (reason) => seen.warnings.push(reason));
    void retry(
      finalSilenceMsOf(100, backupMs, graceMs ?? null),
      (signal, onProgress) => {
        signal.addEventListener("abort", () => seen.abortsMs.push(elapsedMs()));
        return attempt(seen.startsMs.push(elapsedMs()), onProgress);
      },
      isOnce,
    )
      .then(() => "saved", String)
      .then((text) => (outcome = text));
    for (await setImmediate(); outcome === undefined; await setImmediate()) clock.tick(50);
    expect(clock.countTimers()).to.be.at.most(1);
    return { ...seen, outcome, endMs: elapsedMs() };
  }

  it("are repeated after a failure, with one warning", async () => {
    const { outcome, startsMs, warnings } = await run((count) => (count < 4 ? fail() : Promise.resolve()));
    expect([outcome, startsMs, warnings]).to.eql(["saved", [0, 100, 300, 700], ["503"]]);
  });

  for (const [title, attempt, endMs] of [
    ["failure", fail, 0],
    ["silence", hang, 5_000],
  ] as const) {
    it(`end with the first ${title} if the backup is redundant`, async () => {
      expect(await run(attempt, 60_000, 0, true)).to.deep.include({ startsMs: [0], warnings: [], endMs });
    });
  }

  it("fail after 30 s", async () => {
    expect(await run(fail)).to.include({ outcome: "Error: 503", endMs: 30_000 });
  });

  it("fail just before the kill with grace, so that the error is logged", async () => {
    expect(await run(fail, 60_000)).to.include({ outcome: "Error: 503", endMs: 59_750 });
  });

  it("are repeated after 5 s of silence", async () => {
    const { outcome, startsMs } = await run((count) => (count === 1 ? hang() : Promise.resolve()));
    expect([outcome, startsMs]).to.eql(["saved", [0, 5_000]]);
  });

  it("leave a silent one running, since it may only be slow", async () => {
    const { outcome, startsMs, abortsMs } = await run(() => sleep(8_000));
    expect([outcome, startsMs, abortsMs]).to.eql(["saved", [0, 5_000], [8_000, 8_000]]);
  });

  it("leave a thin link to the first one, if recent backups were as slow", async () => {
    const { outcome, startsMs } = await run(() => sleep(15_000), 40_000, 15_000);
    expect([outcome, startsMs]).to.eql(["saved", [0]]);
  });

  for (const [title, graceMs, backupMs, repeatMs] of [
    ["twice the time of recent backups", 60_000, 8_000, 16_000],
    ["half of the grace period at most", 30_000, 500_000, 15_000],
    ["5 s in a short grace period", 8_000, 500_000, 5_000],
    ["5 s without grace, since the kill may be near", undefined, 500_000, 5_000],
  ] as const) {
    it(`are repeated after ${title}`, async () => {
      const { outcome, startsMs } = await run((count) => (count === 1 ? hang() : Promise.resolve()), graceMs, backupMs);
      expect([outcome, startsMs]).to.eql(["saved", [0, repeatMs]]);
    });
  }

  it("fail if all stay silent", async () => {
    expect(await run(hang)).to.include({ outcome: "Error: no response within 5 s", endMs: 35_000 });
  });

  it("never abort or repeat one that progresses, even after the grace period", async () => {
    const upload = async (count: number, onProgress: () => void): Promise<void> => {
      if (count === 1) return await fail();
      for (let chunk = 0; chunk < 20; chunk++) await sleep(4_000).then(onProgress);
    };
    const { outcome, startsMs, endMs } = await run(upload, 10_000);
    expect([outcome, startsMs, endMs]).to.eql(["saved", [0, 100], 80_100]);
  });

  it("may be silent for 5 s per MiB, up to 15 minutes", () => {
    expect([0, 2 ** 20, 2 ** 23, 2 ** 33].map(silenceMsOf)).to.eql([5_000, 5_000, 40_000, 900_000]);
  });
});
