/**
 * @module
 * The URLs of `--join` and `--peer`: no part of them is dropped.
 */

import { expect } from "chai";
import { describe, it } from "mocha";
import { readSettings } from "../../../src/cli/args/config-file.ts";
import { serveSettings } from "../../../src/cli/args/settings.ts";
import { nodeOptionsOf } from "../../../src/cli/serve/serve-options.ts";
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

  it("loses its credentials and its query", () => {
    const { begin, peers } = optionsOf("http://u:p@127.0.0.1:1", "http://127.0.0.1:2/?cluster=staging#n3");
    expect(begin).to.include({ url: "http://127.0.0.1:1" });
    expect(peers).to.deep.equal(["http://127.0.0.1:2"]);
  });

  it("may have credentials in a program, with or without a token", () => {
    const peers = ["http://u:p@127.0.0.1:1"];
    expect(() => checkNodeOptions({ peers })).not.to.throw();
    expect(() => checkNodeOptions({ peers, nodeToken: "secret" })).not.to.throw();
  });
});
