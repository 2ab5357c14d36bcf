import { expect } from "chai";
import { describe, it } from "mocha";
import { misspeltVariables } from "../../../src/cli/command/args/settings.ts";

describe("variables that nobody reads", () => {
  it("are named when they are near to a real one", () => {
    expect(misspeltVariables(["BALSA_ENDPOINT", "PATH"])).to.deep.equal([
      "the variable BALSA_ENDPOINT means nothing; did you mean BALSA_ENDPOINTS?",
    ]);
  });

  it("are left alone when they are real, or somebody else's", () => {
    const kubernetes = ["BALSA_SERVICE_HOST", "BALSA_SERVICE_PORT_HTTP", "BALSA_PORT", "BALSA_PORT_8091_TCP_ADDR"];
    const own = ["BALSA_ENDPOINTS", "BALSA_CONFIG", "BALSA_PARENT", "BALSA_LOCK_KEY", "BALSA_WATCH_ID"];
    expect(misspeltVariables([...kubernetes, ...own])).to.deep.equal([]);
  });
});
