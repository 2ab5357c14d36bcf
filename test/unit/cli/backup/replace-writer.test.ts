/**
 * @module
 * The writes of `--replace` to a cluster in memory whose disk is full.
 */

import { getEventListeners } from "node:events";
import { Readable } from "node:stream";
import { setImmediate } from "node:timers/promises";
import { expect } from "chai";
import { describe, it } from "mocha";
import { BackupComparison } from "../../../../src/cli/backup/comparison.ts";
import { ReplaceWriter } from "../../../../src/cli/backup/replace-writer.ts";
import { backupBytes, backupKey } from "../../../support/backup-bytes.ts";
import { queueStage } from "../../../support/client/queue-stage.ts";
import { fakeClocks } from "../../../support/fake-clock.ts";
import { collect } from "../../../support/streams.ts";
import { failureOf } from "../../../support/until.ts";

type Values = Readonly<Record<string, string>>;

function numbered(prefix: string, count: number, value: string): Values {
  return Object.fromEntries(Array.from({ length: count }, (_, at) => [`${prefix}${1000 + at}`, value]));
}

describe("the writer of --replace on a full disk", function () {
  this.timeout(60_000);
  const useFakeClock = fakeClocks();
  const stage = queueStage();

  async function state(): Promise<Values> {
    const items = await collect(stage.cluster.client.list({ prefix: "" }));
    return Object.fromEntries(items.map(({ key, value }) => [Buffer.from(key), String(Buffer.from(value))]));
  }

  /** Makes the plan. `write` runs the writer, and calls `eachSecond` while that waits. */
  async function plan(saved: Values, present: Values) {
    const { client } = stage.cluster;
    for (const [key, value] of Object.entries(present)) await client.put(key, value);
    const items = await collect(client.list({ prefix: "" }));
    const inputOf = (bytes: Buffer) => ({ name: "a backup", read: () => Readable.from([bytes]) });
    const cancellation = new AbortController();
    const options = {
      backup: inputOf(backupBytes(Object.entries(saved).map(([key, value]) => backupKey(key, value)))),
      present: inputOf(
        backupBytes(items.map(({ key, value, modRevision }) => backupKey(key, "", { value, modRevision }))),
      ),
      only: [],
      withExpiring: false,
      signal: cancellation.signal,
    };
    const notices: string[] = [];
    const compare = () => BackupComparison.open(options);
    const writer = new ReplaceWriter(client, {
      ...options,
      compare,
      ageMs: () => 0,
      notify: (notice) => notices.push(notice),
    });
    const write = async (eachSecond: (second: number) => unknown): Promise<void> => {
      const clock = useFakeClock();
      await using comparison = await compare();
      const writing = writer.write(comparison);
      const ended = writing.catch(() => undefined).then(() => true);
      for (let second = 0; !(await Promise.race([ended, setImmediate(false)]));) {
        // Only the writer's pause listens to the signal. A timer could belong to any code of this thread.
        if (getEventListeners(cancellation.signal, "abort").length === 0) continue;
        await eachSecond(++second);
        clock.tick(1_000);
      }
      await writing;
    };
    return { writer, write, notices, cancellation };
  }

  it("deletes all that the backup lacks, waits for space, and then writes", async () => {
    const saved = { ...numbered("b/", 150, "old"), large: "v".repeat(200_000) };
    const extra = { ...numbered("a/", 130, "new"), ...numbered("z/", 250, "new") };
    const { writer, write, notices } = await plan(saved, { ...extra, "b/1000": "new" });
    stage.setFreeSpace("scarce");
    await write(async (second) => {
      expect(await state()).to.eql({ "b/1000": "new" });
      if (second === 70) stage.setFreeSpace("ample");
    });
    expect([await state(), writer.counts]).to.eql([saved, { written: 151, deleted: 380, left: 0 }]);
    expect(notices.join("\n")).to.match(/^.*the deletions come first\nwaiting for disk space.*$/);
  });

  it("waits again if its own writes fill the disk", async () => {
    const saved = { ...numbered("a/", 250, "old"), large: "v".repeat(200_000) };
    const { writer, write } = await plan(saved, { z: "new" });
    stage.losesResponse = () => (stage.setFreeSpace("scarce"), false);
    await write(() => {
      stage.setFreeSpace("ample");
      stage.losesResponse = (request) => (!request.startsWith("GET") && stage.setFreeSpace("scarce"), false);
    });
    expect([await state(), writer.counts]).to.eql([saved, { written: 251, deleted: 1, left: 0 }]);
  });

  it("names and counts a changed key once, although both passes meet it", async () => {
    const { writer, write, notices } = await plan({ b: "old" }, { a: "new", b: "new", c: "new" });
    await stage.cluster.client.put("a", "late");
    stage.setFreeSpace("scarce");
    await write(() => stage.setFreeSpace("ample"));
    expect(await state()).to.eql({ a: "late", b: "old" });
    expect(writer.counts).to.eql({ written: 1, deleted: 1, left: 1 });
    expect(notices.filter((notice) => notice.includes("was left"))).to.have.length(1);
  });

  it("gives up with advice after two minutes, and deletes no key that the backup has", async () => {
    const grown = numbered("a/", 150, "v".repeat(10_000));
    const { writer, write, notices } = await plan(numbered("a/", 150, "old"), { ...grown, b: "new" });
    stage.setFreeSpace("scarce");
    let seconds = 0;
    expect(await failureOf(write((second) => (seconds = second)))).to.include({ code: "STORAGE_FULL" });
    expect([seconds, writer.counts]).to.eql([120, { written: 0, deleted: 1, left: 0 }]);
    expect(notices.at(-1)).to.include("free space there");
    expect(await state()).to.eql(grown);
  });

  it("stops waiting when it is interrupted", async () => {
    const { write, cancellation } = await plan({ a: "old" }, { a: "new" });
    stage.setFreeSpace("scarce");
    const reason = new Error("interrupted");
    expect(await failureOf(write(() => cancellation.abort(reason)))).to.equal(reason);
  });
});
