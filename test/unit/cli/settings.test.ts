import { expect } from "chai";
import { describe, it } from "mocha";
import { misspeltVariables } from "../../../src/cli/command/args/variables.ts";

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
