import { expect } from "chai";
import { describe, it } from "mocha";
import type { Recorded } from "../../../scripts/history/json-lines.ts";
import { type Change, faultIn } from "../../../scripts/prove/etcd/grpc-watcher.ts";

const created: Change = { revision: 2, key: "a", value: "x", previous: null };
const changed: Change = { revision: 3, key: "a", value: "y", previous: "x" };
const deleted: Change = { revision: 4, key: "a", value: null, previous: "y" };
const acknowledged = { process: "c", key: "a", from: 0, outcome: "ok" } as const;
const recorded: readonly Recorded[] = [
  { ...acknowledged, do: "put", value: "x", revision: 2 },
  { ...acknowledged, do: "compareAndSet", value: "z", answer: false, revision: 3 },
  { ...acknowledged, do: "delete", answer: true, revision: 4 },
];

describe("the check of a watch through gRPC", () => {
  for (const [what, changes, fault] of [
    ["accepts every change in order", [created, changed, deleted], null],
    ["finds a gap", [created, deleted], "revision 4 in place of 3"],
    ["finds a repeated change", [created, created], "revision 2 in place of 3"],
    ["finds a missing end", [created, changed], "nothing from revision 4 on"],
    ["finds a wrong previous value", [created, { ...changed, previous: null }], "a wrong previous value at revision 3"],
    [
      "finds a change that differs from the write",
      [created, changed, { ...deleted, value: "z" }],
      "not the acknowledged write at revision 4",
    ],
  ] as const) {
    it(what, () => expect(faultIn(changes, recorded, 4)).to.equal(fault));
  }
});
