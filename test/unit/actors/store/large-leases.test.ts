import { crc32 } from "node:zlib";
import { expect } from "chai";
import { findLargeLeases } from "../../../../src/actors/store/large-leases.ts";
import { encodeLease } from "../../../../src/kv/machine/lease.ts";
import { compareBytes, leaseKey } from "../../../../src/kv/rows/keys.ts";
import type { RowRange } from "../../../../src/storage/state/state-storage.ts";

describe("the leases whose end would fill a full disk", () => {
  it("are those with megabytes of small values, on any page", async () => {
    const sizes = [
      { keys: 10_000, bytes: 40e6 },
      { keys: 10_000, bytes: 1e6 },
      { keys: 60, bytes: 60e6 },
      { keys: 2_000, bytes: 5e6 },
    ];
    const rows = sizes.map((size, at) => {
      const key = leaseKey(at + 1);
      const lease = { implicit: false, ttlMs: 1_000, renewedTime: 0, renewal: 0, ...size };
      return { key, value: encodeLease(key, lease, crc32) };
    });
    const read = async ({ from }: RowRange) => rows.filter(({ key }) => compareBytes(key, from) >= 0).slice(0, 3);
    expect(await findLargeLeases({ read }, () => false)).to.eql(["1", "4"]);
  });
});
