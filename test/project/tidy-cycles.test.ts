import { expect } from "chai";
import { describe, it } from "mocha";
import { dynamicImportCycles } from "../../scripts/tidy/cycles.ts";

describe("the check of import cycles", () => {
  it("finds a cycle through a dynamic import", () => {
    const sources = new Map([
      ["src/a.ts", '\nconst b = await import("./b.ts");\n'],
      ["src/b.ts", 'import { c } from "./inside/c.ts";\n'],
      ["src/inside/c.ts", 'import { b } from "../b.ts";\n'],
    ]);
    expect(dynamicImportCycles(sources)).to.deep.equal([]);
    sources.set("src/inside/c.ts", 'import type { A } from "../a.ts";\n');
    expect(dynamicImportCycles(sources)).to.deep.equal([
      { file: "src/a.ts", line: 2, why: "an import cycle through src/b.ts" },
    ]);
  });
});
