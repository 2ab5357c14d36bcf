import { chmodSync, mkdirSync, readdirSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect } from "chai";
import { beforeEach, describe, it } from "mocha";
import { loggerOf } from "../../../src/base/logger.ts";
import { runBackupSchedule, type ScheduledBackupSource } from "../../../src/cluster/backup/backup-schedule.ts";
import { startNode } from "../../../src/index.ts";
import { readBackup } from "../../../src/storage/backup/backup-file.ts";
import { BackupEncoder } from "../../../src/storage/backup/chunks.ts";
import { fetchJson } from "../../support/cluster/poll.ts";
import { temporaryDirectory } from "../../support/host/temporary.ts";
import { until } from "../../support/until.ts";

const hourMs = 3_600_000;
const startMs = Date.UTC(2026, 0, 2, 3, 4, 5, 600);

describe("scheduled backups", () => {
  let directory = "";

  beforeEach(() => {
    directory = temporaryDirectory();
  });

  interface Made {
    /** The time of each backup request, in hours from the start. */
    readonly atHours: readonly number[];
    readonly logged: readonly string[];
    /** Each reported time of the newest backup, in hours from the start. */
    readonly newest: readonly number[];
  }

  /** Runs the schedule for `hours`. `fails` selects, by number, the requests that reach no node. */
  async function run(hours: number, keep = 3, fails: (request: number) => boolean = () => false): Promise<Made> {
    const cancellation = new AbortController();
    let nowMs = startMs;
    const [atHours, logged, newest]: [number[], string[], number[]] = [[], [], []];
    const source: ScheduledBackupSource = {
      nodeId: "n1",
      signal: cancellation.signal,
      log: loggerOf(({ level }) => void logged.push(level)),
      onNewest: (timeMs) => void newest.push((timeMs - startMs) / hourMs),
      request: async () => {
        atHours.push((nowMs - startMs) / hourMs);
        if (fails(atHours.length)) throw new Error("no node answers");
        return pieces();
      },
    };
    const clock = {
      now: () => nowMs,
      pause: async (ms: number) => {
        nowMs += ms;
        if (nowMs > startMs + hours * hourMs) cancellation.abort();
      },
    };
    await runBackupSchedule({ directory: join(directory, "made"), everyMs: 6 * hourMs, keep }, source, clock);
    return { atHours, logged, newest };
  }

  async function* pieces(): AsyncGenerator<Uint8Array> {
    const encoder = new BackupEncoder();
    yield encoder.head({ clusterId: "c", revision: 1, time: "", appliedIndex: 1 });
    yield encoder.end();
  }

  function names(): string[] {
    return readdirSync(join(directory, "made")).sort();
  }

  it("are made one after the other, and only the newest are kept", async () => {
    const { atHours, logged } = await run(25, 3);
    expect(atHours.map(Math.round)).to.deep.equal([0, 6, 12, 18, 24]);
    expect(new Set(logged)).to.deep.equal(new Set(["info"]));
    expect(names()).to.deep.equal([
      "n1-20260102T150405Z.balsa",
      "n1-20260102T210405Z.balsa",
      "n1-20260103T030405Z.balsa",
    ]);
  });

  it("continue an earlier process's schedule, and leave other nodes' files alone", async () => {
    mkdirSync(join(directory, "made"));
    const others = [
      "n1-notes.balsa",
      "n1-x-20200101T000000Z.balsa",
      "n2-20200101T000000Z.balsa",
      "n2-1.balsa.01234567.unfinished",
    ];
    const own = ["n1-20260102T000405Z.balsa", "n1-1.balsa.01234567.unfinished"];
    for (const name of [...others, ...own]) writeFileSync(join(directory, "made", name), "");
    const { atHours, newest } = await run(5, 1);
    expect(atHours.map(Math.round)).to.deep.equal([3]);
    expect([newest[0], newest.at(-1)].map((hour = 0) => Math.round(hour))).to.deep.equal([-3, 3]);
    expect(names()).to.deep.equal([...others, "n1-20260102T060405Z.balsa"].sort());
  });

  it("are not delayed by one dated in the future, which counts as old", async () => {
    mkdirSync(join(directory, "made"));
    writeFileSync(join(directory, "made", "n1-20990101T000000Z.balsa"), "");
    expect((await run(7, 1)).atHours.map(Math.round)).to.deep.equal([0, 6]);
    expect(names()).to.deep.equal(["n1-20260102T090405Z.balsa"]);
  });

  it("are tried again a minute after a failure, and none is removed for it", async () => {
    const { atHours, logged } = await run(7, 1, (request) => request === 2 || request === 3);
    expect(atHours.map((hour) => Math.round(hour * 60))).to.deep.equal([0, 360, 361, 362]);
    expect(logged).to.deep.equal(["info", "error", "error", "info"]);
    expect(names()).to.have.length(1);
  });

  it("are private, and an existing directory or backup that is open gets a warning", async () => {
    await run(1);
    const made = join(directory, "made");
    const backup = join(made, names()[0] ?? "");
    expect([made, backup].map((path) => statSync(path).mode & 0o777)).to.deep.equal([0o700, 0o600]);
    expect((await run(1)).logged).to.deep.equal([]);
    chmodSync(backup, 0o640);
    expect((await run(1)).logged).to.deep.equal(["warn"]);
    chmodSync(made, 0o755);
    expect((await run(1)).logged).to.deep.equal(["warn", "warn"]);
  });

  it("include tokens only with the option", async () => {
    const start = { data: join(directory, "data"), begin: { kind: "bootstrap" } } as const;
    {
      await using node = await startNode(start);
      await node.client.tokens.create("ci", { admin: true });
    }
    for (const tokens of [false, true]) {
      const backups = { directory: join(directory, `${tokens}`), everyMs: hourMs, keep: 1, tokens };
      await using node = await startNode({ ...start, backups });
      await until(
        "the first is made",
        async () => (await fetchJson(`${node.httpUrl}/status`))["backupAgeMs"] ?? undefined,
      );
      const kinds: string[] = [];
      await readBackup(
        join(backups.directory, readdirSync(backups.directory)[0] ?? ""),
        ({ kind }) => void kinds.push(kind),
      );
      expect(kinds).to.deep.equal(tokens ? ["settings"] : []);
    }
  });

  it("show their age in status and metrics, on a node that makes them", async () => {
    const ageIn = async (url: string): Promise<string | undefined> => {
      const text = await (await fetch(`${url}/metrics`)).text();
      return /^balsa_backup_age_seconds (.*)$/m.exec(text)?.[1];
    };
    await using without = await startNode();
    expect(await fetchJson(`${without.httpUrl}/status`)).to.not.have.property("backupAgeMs");
    expect(await ageIn(without.httpUrl)).to.equal(undefined);
    const file = join(directory, "file");
    writeFileSync(file, "");
    await using failing = await startNode({ backups: { directory: file, everyMs: hourMs, keep: 1 } });
    expect(await fetchJson(`${failing.httpUrl}/status`)).to.have.property("backupAgeMs", null);
    expect(await ageIn(failing.httpUrl)).to.equal("+Inf");
    await using node = await startNode({ backups: { directory, everyMs: hourMs, keep: 1 } });
    const ageMs = await until("the first is made", async () => {
      return (await fetchJson(`${node.httpUrl}/status`))["backupAgeMs"] ?? undefined;
    });
    expect(ageMs).to.be.within(0, 60_000);
    expect(Number(await ageIn(node.httpUrl))).to.be.within(0, 60);
  });
});
