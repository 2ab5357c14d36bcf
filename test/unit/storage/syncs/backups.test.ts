import { mkdir, open } from "node:fs/promises";
import { Readable } from "node:stream";
import { expect } from "chai";
import { describe, it } from "mocha";
import { directoryStore, writeMarker } from "../../../../src/auto/backups/destination.ts";
import { writePair } from "../../../../src/cli/admin/cert-files.ts";
import { withBackupTarget } from "../../../../src/cli/backup/backup-stream.ts";
import { runBackupSchedule } from "../../../../src/cluster/backup/backup-schedule.ts";
import { saveBackup } from "../../../../src/cluster/backup/save-backup.ts";
import { backupBytes, backupKey } from "../../../support/backup-bytes.ts";
import { failureOf } from "../../../support/until.ts";
import { cleanUp } from "../state/support.ts";
import { recordedDirectory } from "./support.ts";

const request = async (): Promise<Readable> => Readable.from([backupBytes([backupKey("a", "1")])]);
const { signal } = new AbortController();

function savingOf(name: string, directory: string): readonly string[] {
  const temporary = `${name}.*.unfinished`;
  return [`write ${temporary}`, `sync ${temporary}`, `rename ${temporary} ${name}`, `sync ${directory}`];
}

describe("syncs of backups", () => {
  const { at, callsOf } = recordedDirectory();

  it("cover the contents before the rename, and the name after it", async () => {
    expect(await callsOf(() => saveBackup(at("x.balsa"), request))).to.deep.equal(savingOf("x.balsa", "."));
  });

  it("cover the file that stdout is redirected to", async () => {
    const file = await open(at("out"), "w", 0o600);
    cleanUp(() => file.close());
    const real = Object.getOwnPropertyDescriptor(process, "stdout") ?? {};
    const calls = await callsOf(async () => {
      Object.defineProperty(process, "stdout", { configurable: true, value: { fd: file.fd } });
      // The descriptor is taken before the first `await`.
      const saving = withBackupTarget("-", async (target) => {
        if (typeof target === "string") throw new Error("stdout is a stream");
        return (await saveBackup({ ...target, write: (chunk) => file.writeFile(chunk) }, request)).keys;
      });
      Object.defineProperty(process, "stdout", real);
      await saving;
    });
    expect(calls).to.deep.equal(["write out", "sync out"]);
  });

  it("cover the path to a node's scheduled backups", async () => {
    await mkdir(at("a/b"), { recursive: true });
    const stop = new AbortController();
    const ignore = (): void => undefined;
    const log = { debug: ignore, info: ignore, warn: ignore, error: ignore };
    const source = { nodeId: "n1", request, log, onNewest: ignore, signal: stop.signal };
    const clock = { now: () => Date.UTC(2030, 0), pause: async () => stop.abort() };
    const plan = { directory: at("a/b"), everyMs: 60_000, keep: 1 };
    const calls = await callsOf(() => runBackupSchedule(plan, source, clock));
    expect(calls.filter((call) => !call.includes(".unfinished"))).to.deep.equal(["sync a", "sync .", "sync a/b"]);
  });

  it("cover the path to a destination of auto, its backups and its markers", async () => {
    await mkdir(at("a/b"), { recursive: true });
    const store = directoryStore(at("a/b"));
    const parents = ["sync a", "sync ."];
    expect(await callsOf(async () => store.write("x.balsa", await request(), signal))).to.deep.equal([
      ...parents,
      ...savingOf("a/b/x.balsa", "a/b"),
    ]);
    expect(await callsOf(() => writeMarker(store, "x.started", signal))).to.deep.equal([
      ...parents,
      "write a/b/x.started",
      "sync a/b",
    ]);
  });

  it("are followed by no new file in a destination of auto once the write is aborted", async () => {
    await mkdir(at("a/b"), { recursive: true });
    const store = directoryStore(at("a/b"));
    for (const name of ["x.balsa", "x.changes"]) {
      const [stop, chunks] = [new AbortController(), await request()];
      const calls = await callsOf(() => {
        const failure = failureOf(store.write(name, chunks, stop.signal));
        stop.abort();
        return failure;
      });
      expect(calls).to.deep.equal(["sync a", "sync ."]);
    }
    const stop = new AbortController();
    const chunks = (await request()).once("end", () => stop.abort());
    const calls = await callsOf(() => failureOf(store.write("x.changes", chunks, stop.signal)));
    expect(calls.filter((call) => call.startsWith("rename"))).to.deep.equal([]);
  });
});

describe("syncs of a certificate and its key", () => {
  const { at, callsOf } = recordedDirectory();

  it("cover their path, and both files before either is renamed", async () => {
    const files = { cert: at("tls/cert"), key: at("tls/key") };
    const calls = await callsOf(() => writePair(files, { certificate: "certificate", key: "key" }));
    expect(calls.filter((call) => !call.startsWith("remove"))).to.deep.equal([
      "sync .",
      ...["write tls/key.new", "sync tls/key.new", "write tls/cert.new", "sync tls/cert.new"],
      ...["rename tls/key.new tls/key", "sync tls", "rename tls/cert.new tls/cert", "sync tls"],
    ]);
  });
});
