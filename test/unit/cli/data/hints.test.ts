/**
 * @module
 * What the data commands add to their output: hints for keys, and reports of outages.
 */

import { expect } from "chai";
import { describe, it } from "mocha";
import { runDataCommand } from "../../../../src/cli/data/data-command.ts";
import { reportOutages } from "../../../../src/cli/io/reachability.ts";
import { BalsaClient } from "../../../../src/client/balsa-client.ts";
import { captureOutput } from "../../../support/captured-output.ts";
import { respondJson, startFakeNode } from "../../../support/client/fake-node.ts";
import { FakeNode } from "../../../support/server/fake-node.ts";

describe("the data commands' notices", () => {
  for (const name of ["get", "del"] as const) {
    it(`${name} names --prefix for a folder, and not for another missing key`, async () => {
      const node = await FakeNode.start();
      try {
        const run = (key: string) =>
          captureOutput(() => runDataCommand(name, [key], { endpoints: [`127.0.0.1:${node.port}`] }));
        expect((await run("config/")).stderr).to.include("--prefix");
        expect((await run("config")).stderr).to.not.include("--prefix");
      } finally {
        await node.stop();
      }
    });
  }

  it("probes for outages with a route that needs no permission", async () => {
    const stopped = new AbortController();
    const node = await startFakeNode((_, response) => {
      respondJson(response, 200, {});
      stopped.abort();
    });
    await using client = new BalsaClient({ endpoints: [node.endpoint] });
    await reportOutages(client, stopped.signal);
    await node.close();
    expect(node.requests.map(({ path }) => path)).to.deep.equal(["/whoami"]);
  });
});
