/**
 * @module
 * The URLs of `--join` and `--peer`: no part of them is dropped.
 */

import { expect } from "chai";
import { describe, it } from "mocha";
import { readSettings } from "../../../src/cli/command/args/config-file.ts";
import { serveSettings } from "../../../src/cli/command/args/settings.ts";
import { nodeOptionsOf } from "../../../src/cli/command/serve/serve-options.ts";
import { checkNodeOptions } from "../../../src/cluster/options/check-options.ts";
import type { NodeOptions } from "../../../src/cluster/options/options.ts";

function optionsOf(join: string, peer: string): NodeOptions {
  const flags = { id: "n2", data: "unused", join, peer: [peer] };
  return nodeOptionsOf(readSettings(serveSettings, flags), () => undefined);
}

describe("the URL of another node", () => {
  it("keeps its path prefix", () => {
    const { begin, peers } = optionsOf("http://127.0.0.1:1/staging/", "http://127.0.0.1:2/eu/n3");
    expect(begin).to.include({ url: "http://127.0.0.1:1/staging" });
    expect(peers).to.deep.equal(["http://127.0.0.1:2/eu/n3"]);
  });

  it("is rejected with credentials or a query", () => {
    const plain = "http://127.0.0.1:1";
    expect(() => optionsOf("http://u:p@127.0.0.1:1", plain)).to.throw("--join: the URL cannot have user:password@");
    expect(() => optionsOf(plain, `${plain}/?cluster=staging`)).to.throw("--peer: the URL has a query");
  });

  it("has credentials in a program only without a token", () => {
    const peers = ["http://u:p@127.0.0.1:1"];
    expect(() => checkNodeOptions({ peers })).not.to.throw();
    expect(() => checkNodeOptions({ peers, nodeToken: "secret" })).to.throw("nodeToken is given too");
  });
});
