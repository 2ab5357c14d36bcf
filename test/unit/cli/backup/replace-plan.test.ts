/**
 * @module
 * The comparison and the plan of `--replace`, and the times of `backups restore --at`.
 */

import { Readable } from "node:stream";
import { expect } from "chai";
import * as fc from "fast-check";
import { describe, it } from "mocha";
import { parsePastTimeMs } from "../../../../src/cli/args/time.ts";
import { BackupComparison, type ComparisonScope } from "../../../../src/cli/backup/comparison.ts";
import { planText, readReplacePlan } from "../../../../src/cli/backup/replace-plan.ts";
import { LogPrinter } from "../../../../src/cli/io/log-line.ts";
import type { BackupKey } from "../../../../src/storage/backup/format.ts";
import { backupBytes, backupKey, backupTime } from "../../../support/backup-bytes.ts";
import { collect } from "../../../support/streams.ts";
import { failureOf } from "../../../support/until.ts";

type Keys = readonly BackupKey[];

const { signal } = new AbortController();
const all: ComparisonScope = { only: [], withExpiring: false };
const [past, future] = [Date.parse(backupTime) - 1, Date.parse(backupTime) + 1];

function compare(saved: Keys, present: Keys, scope: Partial<ComparisonScope> = {}): Promise<BackupComparison> {
  const inputOf = (name: string, keys: Keys) => ({ name, read: () => Readable.from([backupBytes(keys)]) });
  const inputs = { backup: inputOf("saved", saved), present: inputOf("present", present) };
  return BackupComparison.open({ ...all, ...scope, ...inputs, signal });
}

async function kindsOf(saved: Keys, present: Keys, scope: Partial<ComparisonScope> = {}): Promise<string[]> {
  await using comparison = await compare(saved, present, scope);
  return (await collect(comparison.keys())).map(({ kind, key }) => `${kind} ${Buffer.from(key).toString()}`);
}

describe("the comparison of a backup with the present state", () => {
  it("finds exactly the changes that make the keys of the scope equal", async () => {
    const key = fc.array(fc.constantFrom("00", "2f", "61", "ff"), { minLength: 1, maxLength: 3 });
    const state = fc.dictionary(
      key.map((bytes) => bytes.join("")),
      fc.constantFrom("", "1", "2"),
      { noNullPrototype: true },
    );
    const keysOf = (values: Record<string, string>): Keys =>
      Object.keys(values)
        .sort()
        .map((hex) => backupKey(Buffer.from(hex, "hex"), values[hex] ?? ""));
    const property = fc.asyncProperty(state, state, fc.subarray(["a", "a/", "/"]), async (saved, present, only) => {
      const isInScope = (hex: string): boolean =>
        only.length === 0 || only.some((prefix) => hex.startsWith(Buffer.from(prefix).toString("hex")));
      const result = new Map<string, string>(Object.entries(present));
      await using comparison = await compare(keysOf(saved), keysOf(present), { only });
      for await (const { kind, key, wanted, modRevision } of comparison.keys()) {
        const hex = Buffer.from(key).toString("hex");
        expect([kind === "equal", modRevision]).to.eql([saved[hex] === present[hex], result.has(hex) ? 1 : 0]);
        if (kind === "delete") result.delete(hex);
        else if (kind !== "equal") result.set(hex, Buffer.from(wanted?.value ?? []).toString());
      }
      const outside = Object.entries(present).filter(([hex]) => !isInScope(hex));
      const inside = Object.entries(saved).filter(([hex]) => isInScope(hex));
      expect(Object.fromEntries(result)).to.eql(Object.fromEntries([...outside, ...inside]));
    });
    await fc.assert(property);
  });

  const plain = backupKey("k", "v");
  const leased = { ...plain, leaseId: 5 };
  const expiring = (expiresAt: number): BackupKey => ({ ...plain, expiresAt });
  for (const [title, saved, present, byDefault, withExpiring] of [
    ["has a lease in the backup", [leased], [], "leased", "leased"],
    ["has a lease in the cluster", [expiring(future)], [leased], "leased", "leased"],
    ["was a session that has logged out", [expiring(future)], [], "expiring", "create"],
    ["is a new session", [], [expiring(future)], "expiring", "delete"],
    ["has got an expiry", [plain], [expiring(future)], "expiring", "update"],
    ["has another expiry", [expiring(future)], [expiring(future + 1)], "expiring", "update"],
    ["has the same expiry", [expiring(future)], [expiring(future)], "expiring", "equal"],
    ["has expired since", [expiring(past)], [], "expiring", "equal"],
    ["would have expired since", [expiring(past)], [plain], "expiring", "delete"],
  ] as const) {
    it(`takes a key that ${title} as ${byDefault}, and with --with-expiring as ${withExpiring}`, async () => {
      expect(await kindsOf(saved, present)).to.eql([`${byDefault} k`]);
      expect(await kindsOf(saved, present, { withExpiring: true })).to.eql([`${withExpiring} k`]);
    });
  }

  it("leaves out balsa/ and the ticks under cron/, but not their neighbours", async () => {
    const keysOf = (values: Record<string, string>): Keys =>
      Object.entries(values).map(([key, value]) => backupKey(key, value));
    const saved = keysOf({ balsa: "", "balsa/queue/a": "", "cron/a": backupTime, "cron/b": "x", "cron/c": "x" });
    const present = keysOf({
      "balsa/queue/b": "",
      "cron/b": backupTime,
      "cron/d": backupTime,
      "cron/d[job]": "1f",
      z: backupTime,
    });
    expect(await kindsOf(saved, present)).to.eql(["create balsa", "create cron/c", "delete z"]);
  });

  it("reads no more than a block ahead of the key that it yields", async () => {
    const keys = Array.from({ length: 300 }, (_, at) => backupKey(`k${1000 + at}`, "v".repeat(1000)));
    await using comparison = await compare(keys, keys);
    let bytes = 0;
    for await (const _ of comparison.keys()) {
      bytes += 1020;
      expect(Math.max(comparison.backup.offset, comparison.present.offset)).to.be.below(bytes + 4 * 1020);
    }
    expect(bytes).to.equal(300 * 1020);
  });

  it("rejects a backup whose keys are out of order", async () => {
    const [a, b] = [backupKey("a", ""), backupKey("b", "")];
    for (const keys of [
      [b, a],
      [a, a],
    ])
      expect(String(await failureOf(kindsOf(keys, [a, b])))).to.include("saved is damaged: its keys are not in");
  });
});

describe("the plan of --replace", () => {
  it("keeps the largest segments of any number, and sums up the others", async () => {
    const flat = Array.from({ length: 500 }, (_, at) => backupKey(`k${1000 + at}`, ""));
    const orders = ["z/1", "z/2/a", "z/3"].map((key) => backupKey(key, "paid"));
    const plan = await readReplacePlan(
      await compare(orders, [...flat, backupKey("z/1", "open"), backupKey("z/4", "")]),
    );
    expect(plan.segments).to.have.length(40);
    expect(plan.segments.at(-1)).to.eql({ segment: "z/", create: 2, update: 1, delete: 1 });
    expect(plan).to.deep.include({
      others: { create: 0, update: 0, delete: 461 },
      total: { create: 2, update: 1, delete: 501 },
    });
  });

  it("lets no key control the terminal", async () => {
    const keys = [backupKey("\u001b[2J\n/a", ""), backupKey(Uint8Array.of(0xff, 0x2f, 1), "")];
    const text = planText(await readReplacePlan(await compare(keys, [])), {
      ...all,
      file: "f",
      time: backupTime,
      url: "u",
    });
    expect(text).to.match(/^\\u001b\[2J\\n\/ +1 +0 +0\nbase64:\/y8= +1 +0 +0$/m);
  });
});

describe("a time in the past", () => {
  const nowMs = Date.parse("2030-07-01T12:00:00Z");

  function parseInBerlin(text: string): string | undefined {
    const zone = process.env["TZ"];
    process.env["TZ"] = "Europe/Berlin";
    const ms = parsePastTimeMs(text, nowMs);
    if (zone === undefined) delete process.env["TZ"];
    else process.env["TZ"] = zone;
    return ms === undefined ? undefined : new Date(ms).toISOString();
  }

  for (const [text, time] of Object.entries({
    "2h": "2030-07-01T10:00:00.000Z",
    "1h30m ago": "2030-07-01T10:30:00.000Z",
    "2030-01-31T12:00:00.123Z": "2030-01-31T12:00:00.123Z",
    "2030-01-31T12:00-05:30": "2030-01-31T17:30:00.000Z",
    "2030-01-31 12:00:07 +0200": "2030-01-31T10:00:07.000Z",
    "2030-01-31T12:00": "2030-01-31T11:00:00.000Z",
    "2030-06-30T12:00:01,5": "2030-06-30T10:00:01.500Z",
    "2030-01-31": "2030-01-30T23:00:00.000Z",
    "2029-10-28T02:30": "2029-10-28T00:30:00.000Z",
    "20300131T120007123Z": "2030-01-31T12:00:07.123Z",
    "20300131T120007Z": "2030-01-31T12:00:07.000Z",
    "11:45:07.123Z": "2030-07-01T11:45:07.123Z",
    "12:01Z": "2030-07-01T12:01:00.000Z",
    "23:59:00Z": "2030-06-30T23:59:00.000Z",
  }))
    it(`is ${time} for ${text} in Berlin`, () => expect(parseInBerlin(text)).to.equal(time));

  it("is the time of a line in a text log", () => {
    let line = "";
    const startMs = Date.now();
    const printer = new LogPrinter({ node: "n1", level: "info", format: "pretty" }, (text) => (line = text));
    printer.print({ level: "info", actor: "main", message: "ready", fields: {} });
    expect(parsePastTimeMs(line.split(" ")[0] ?? "", Date.now())).to.be.within(startMs, Date.now());
  });

  it("is nothing that would need a guess", () => {
    const malformed = ["12:00:00.123", "25:00Z", "20300230T120000Z", "20300131T120000"];
    for (const text of [
      ...malformed,
      "",
      "10",
      "12:00",
      "yesterday",
      "-2h",
      "2030-02-30T12:00",
      "2030-01-31T25:00",
      "01/02/2030",
    ])
      expect(parseInBerlin(text), text).to.equal(undefined);
  });
});
