import { expect } from "chai";
import { describe, it } from "mocha";
import { resolveSettings, type Sources } from "../../../src/cli/args/resolve.ts";
import { serveSettings } from "../../../src/cli/args/settings.ts";
import { misspeltVariables } from "../../../src/cli/args/variables.ts";
import { nodeOptionsOf } from "../../../src/cli/serve/serve-options.ts";

describe("--audit-prefix", () => {
  function prefixesOf({ flags, env = {}, file }: Partial<Sources>): readonly string[] | undefined {
    const sources = { flags: { id: "n1", data: "absent", bootstrap: true, ...flags }, env, file };
    return nodeOptionsOf(resolveSettings(serveSettings, sources), () => undefined).auditPrefixes;
  }

  it("comes from flags, the variable or the file", () => {
    const file = { path: "c.json", entries: { "audit-prefix": ["a/", "b/"] } };
    for (const sources of [
      { flags: { auditPrefix: ["a/", "b/"] } },
      { env: { BALSA_AUDIT_PREFIX: "a/,b/" } },
      { file },
    ])
      expect(prefixesOf(sources)).to.eql(["a/", "b/"]);
  });

  it("covers all keys for an empty flag, but none for an empty variable", () => {
    expect(prefixesOf({ flags: { auditPrefix: ["a/", ""] } })).to.eql([""]);
    expect(prefixesOf({ env: { BALSA_AUDIT_PREFIX: "" } })).to.equal(undefined);
  });
});

describe("unknown environment variables", () => {
  it("are reported when they resemble a real one", () => {
    expect(misspeltVariables(["BALSA_ENDPOINT", "PATH"])).to.deep.equal([
      "the variable BALSA_ENDPOINT means nothing; did you mean BALSA_ENDPOINTS?",
    ]);
  });

  it("are not reported when they are real, or belong to other programs", () => {
    const kubernetes = ["BALSA_SERVICE_HOST", "BALSA_SERVICE_PORT_HTTP", "BALSA_PORT", "BALSA_PORT_8091_TCP_ADDR"];
    const own = ["BALSA_ENDPOINTS", "BALSA_CONFIG", "BALSA_PARENT", "BALSA_LOCK_KEY", "BALSA_WATCH_ID"];
    expect(misspeltVariables([...kubernetes, ...own])).to.deep.equal([]);
  });
});
