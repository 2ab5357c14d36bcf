/**
 * @module
 * Where the names of a column are split.
 */

import assert from "node:assert/strict";
import { describe, it } from "mocha";
import { splitAtDifferences } from "../../../../src/console/views/coordination/model/differences.ts";

describe("the pieces of a name", () => {
  it("start wherever it first differs from another name", () => {
    const names = ["runs/a/page-1", "runs/a/page-2", "runs/b/page-1"];
    assert.deepEqual(
      names.map((name) => splitAtDifferences(name, names)),
      [
        ["runs/", "a/page-", "1"],
        ["runs/", "a/page-", "2"],
        ["runs/", "b/page-1"],
      ],
    );
    assert.deepEqual(splitAtDifferences("alone", ["alone"]), ["alone"]);
    const others = [3, 6, 9, 12, 15].map((length) => `${"a".repeat(length)}b`);
    assert.deepEqual(splitAtDifferences("a".repeat(18), others), ["aaa", "aaaaaaaaa", "aaa", "aaa"]);
  });

  it("split no character, end beside no space, and are never empty", () => {
    assert.deepEqual(splitAtDifferences("face😀", ["face😁"]), ["face", "😀"]);
    assert.deepEqual(splitAtDifferences("invoice 1", ["invoice 2"]), ["invoic", "e 1"]);
    assert.deepEqual(splitAtDifferences("short", ["shorter"]), ["shor", "t"]);
  });
});
