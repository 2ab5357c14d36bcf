import { expect } from "chai";
import { describe, it } from "mocha";
import { BalsaClient } from "../../../../src/client/index.ts";
import { warningsDuring } from "../../../support/warnings.ts";

describe("an endpoint from a variable that is not set", () => {
  it("is named in one warning, and stays in the list", async () => {
    const endpoints = ["127.0.0.1:8091", undefined, null, "http://undefined:8091", "undefined.example"] as string[];
    const warnings = await warningsDuring(async () => {
      for (const client of [new BalsaClient({ endpoints }), new BalsaClient({ endpoints })]) {
        expect(client.endpoints).to.have.length(5);
        client.close();
      }
    });
    expect(
      warnings.map((warning) => /endpoints\[(\d)\] is taken for a host named "(\w+)"/.exec(warning)?.slice(1).join()),
    ).to.deep.equal(["1,undefined", "2,null", "3,undefined"]);
  });
});
