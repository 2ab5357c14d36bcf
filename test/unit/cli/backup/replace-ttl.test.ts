/**
 * @module
 * How `--replace --with-expiring` compares and writes the keys that have their own `ttl`.
 */

import { Readable } from "node:stream";
import { expect } from "chai";
import { describe, it } from "mocha";
import { BackupComparison } from "../../../../src/cli/backup/comparison.ts";
import { planText, readReplacePlan } from "../../../../src/cli/backup/replace-plan.ts";
import { ReplaceWriter } from "../../../../src/cli/backup/replace-writer.ts";
import type { BackupKey, BackupLease } from "../../../../src/storage/backup/format.ts";
import { memoryCluster } from "../../../../src/testing/index.ts";
import { type BackupExtras, backupBytes, backupKey, backupTime } from "../../../support/backup-bytes.ts";
import { collect } from "../../../support/streams.ts";

const { signal } = new AbortController();
const [minute, hour] = [60_000, 3_600_000];
/** The backup is ten minutes old. */
const presentTime = new Date(Date.parse(backupTime) + 10 * minute).toISOString();

interface State extends BackupExtras {
  readonly keys: readonly BackupKey[];
}

const absent: State = { keys: [] };
const permanent = (value: string): State => ({ keys: [backupKey("k", value)] });
const leased = (value: string, lease: Partial<BackupLease>, modRevision = 1): State => ({
  keys: [backupKey("k", value, { leaseId: 5, modRevision })],
  leases: [{ leaseId: 5, ttlMs: hour, implicit: true, ...lease }],
});
const own = (value: string, minutes: number, modRevision = 1): State =>
  leased(value, { remainingMs: minutes * minute }, modRevision);
const earlier = (state: State): State => ({ ...state, keepsTtls: undefined });

function compare(saved: State, present: State, withExpiring = true): Promise<BackupComparison> {
  const inputOf = ({ keys, ...extras }: State) => ({
    name: "a backup",
    read: () => Readable.from([backupBytes(keys, { keepsTtls: true, ...extras })]),
  });
  const inputs = { backup: inputOf(saved), present: inputOf({ time: presentTime, ...present }) };
  return BackupComparison.open({ ...inputs, only: [], withExpiring, signal });
}

describe("--replace and a key's own ttl", () => {
  for (const [title, saved, present, kind, minutes] of [
    ["has got a ttl", permanent("v"), own("v", 5), "update"],
    ["is new", absent, own("v", 5), "delete"],
    ["was deleted", own("v", 30), absent, "create", 20],
    ["has lost its ttl", own("v", 30), permanent("v"), "update", 20],
    ["has another value", own("v", 30), own("w", 20, 2), "update", 20],
    ["has another ttl", own("v", 30), own("v", 60, 2), "update", 20],
    ["was restored before", own("v", 30), own("v", 20.05, 2), "equal", 20],
    ["has outlasted an outage", own("v", 30), own("v", 25), "equal", 20],
    ["is in another cluster", own("v", 30), { ...own("v", 25), clusterId: "d".repeat(32) }, "update", 20],
    ["has expired since", own("v", 10), absent, "equal"],
    ["would have expired since", own("v", 10), permanent("v"), "delete"],
    ["is from a clock that was ahead", { ...own("v", 30), time: "2031-01-01T00:00:00.000Z" }, absent, "create", 30],
    ["was renewed in the backup", leased("v", {}), own("w", 5), "leased"],
    ["was renewed in the cluster", permanent("v"), leased("w", {}), "leased"],
    ["has a granted lease", absent, leased("w", { implicit: false }), "leased"],
    ["is in an earlier backup", earlier(permanent("v")), own("w", 5), "leased"],
    ["is in an earlier cluster", own("v", 30), earlier(absent), "leased"],
  ] as const)
    it(`takes a key that ${title} as ${kind}, and skips it without --with-expiring`, async () => {
      const [key] = await collect((await compare(saved, present)).keys());
      expect(key).to.include({ kind, ttlMs: minutes === undefined ? undefined : minutes * minute });
      expect((await collect((await compare(saved, present, false)).keys()))[0]?.kind).to.equal("leased");
    });

  it("says so if keys that differ stay skipped", async () => {
    const textOf = async (saved: State, present: State, withExpiring = true): Promise<string> => {
      const plan = await readReplacePlan(await compare(saved, present, withExpiring));
      return planText(plan, { only: [], withExpiring, file: "f", time: backupTime, url: "u" });
    };
    for (const [saved, present, reason] of [
      [permanent("v"), leased("v", {}), "Their leases were granted or have been renewed"],
      [earlier(permanent("v")), own("w", 5), "The backup is from before cluster version 12"],
      [own("v", 30), earlier(absent), "The cluster is below cluster version 12"],
    ] as const)
      expect(await textOf(saved, present))
        .to.include(`Skipped keys that differ from the backup: 1. ${reason}`)
        .and.not.include("nothing to change");
    expect(await textOf(leased("v", {}), leased("v", {})))
      .to.include("nothing to change")
      .and.not.include("differ");
    expect(await textOf(permanent("v"), own("w", 5), false)).to.include("1. --with-expiring also includes");
  });

  it("counts the time of the question, and leaves a key that was renewed during it", async () => {
    await using cluster = await memoryCluster();
    const { client } = cluster;
    for (const key of ["lock", "token"]) await client.put(key, "new", { ttl: "1h" });
    const items = await collect(client.list({ prefix: "" }));
    const present = {
      keys: items.map(({ key, lease, modRevision }) => backupKey(key, "new", { leaseId: Number(lease), modRevision })),
      leases: items.map(({ lease }) => ({ leaseId: Number(lease), ttlMs: hour, implicit: true, remainingMs: hour })),
    };
    await cluster.advance("5m");
    await client.leases.keepAlive(items[0]?.lease ?? "");
    const open = () => compare(own("old", 30), present);
    const writer = new ReplaceWriter(client, {
      compare: open,
      ageMs: () => 5 * minute,
      signal,
      notify: () => undefined,
    });
    await writer.write(await open());
    expect([writer.counts, await client.getText("lock")]).to.eql([{ written: 1, deleted: 1, left: 1 }, "new"]);
    expect(await client.leases.get((await client.getItem("k"))?.lease ?? "")).to.include({ ttlMs: 15 * minute });
  });
});
