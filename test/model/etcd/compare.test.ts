import { expect } from "chai";
import { describe, it } from "mocha";
import { findEtcd } from "../../../scripts/stage/etcd.ts";
import { compareWithEtcd } from "./compare.ts";
import { differenceOf } from "./difference.ts";

const seed = 1;
const steps = 400;

describe("random requests to etcd and to Balsa", () => {
  it(`get the same responses (seed ${seed})`, async function () {
    this.timeout(120_000);
    const etcd = await findEtcd();
    if ("problem" in etcd) {
      process.stdout.write(`    skipped: ${etcd.problem}\n`);
      this.skip();
    }
    const { differences, responses } = await compareWithEtcd(seed, steps);
    expect(differences.join("\n")).to.equal("");
    expect([...responses.keys()]).to.include.members(["Range", "Put", "Txn", "Compact", "LeaseRevoke", "events"]);
  });

  it("are compared in every field but the cluster's identity", () => {
    const response = (member: string, ...keys: string[]) => ({
      header: { member_id: member, revision: "2" },
      kvs: keys.map((key) => ({ key: Buffer.from(key) })),
    });
    expect(differenceOf(response("1", "a"), response("2", "a"))).to.equal(undefined);
    expect(differenceOf(response("1", "a"), response("1", "a", "b"))).to.equal(
      'response.kvs.1 is nothing in etcd, and {"key":"b"} in Balsa',
    );
  });
});
