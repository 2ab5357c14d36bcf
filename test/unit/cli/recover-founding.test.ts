import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { setImmediate } from "node:timers/promises";
import { expect } from "chai";
import type { InstanceStatus } from "../../../src/auto/decide/types.ts";
import {
  awaitFounding,
  forgettingNotice,
  foundingMsMax,
  originNotice,
} from "../../../src/cli/admin/recover-founding.ts";
import { problem, respondJson, startFakeNode } from "../../support/client/fake-node.ts";
import { callCli } from "../../support/cluster/call-cli.ts";
import { fakeClocks } from "../../support/fake-clock.ts";
import { failureOf } from "../../support/until.ts";
import { ours, peer, settled, theirs } from "../auto/fixtures.ts";

describe("balsa recover at an instance without data", () => {
  const useFakeClock = fakeClocks();
  const founded = { ...settled, clusterId: theirs };

  function awaitWith(changes: Partial<InstanceStatus>, waitsFor: string | null): Promise<unknown> {
    const { status } = peer(1, changes);
    return awaitFounding(ours, { status: async () => status, waitsFor: async () => waitsFor, onWait: () => undefined });
  }

  it("says before the confirmation whether the new cluster starts empty", () => {
    expect(forgettingNotice(peer(1, { restores: false }).status)).to.include("STARTS EMPTY");
    expect(forgettingNotice(peer(1, { restores: true }).status)).to.include("from the latest backup");
  });

  it("succeeds only once a new cluster serves, and otherwise fails with the reason", async () => {
    expect(await awaitWith({ stage: founded }, null)).to.eql(founded);
    expect(String(await failureOf(awaitWith({ stage: settled }, null)))).to.include("the old one has a leader again");
    const clock = useFakeClock();
    const failure = failureOf(awaitWith({ stage: founded }, "the cluster has no leader"));
    await setImmediate();
    clock.tick(foundingMsMax);
    expect(String(await failure)).to.include("no new one serves after 90 s: the cluster has no leader");
  });

  it("reports what the new cluster has started from", () => {
    const from = (backup: string | null, isComplete: boolean): string =>
      originNotice({ ...founded, lineage: { line: 1, generation: 2, restore: { backup, isComplete, startMs: 0 } } });
    expect(originNotice(founded)).to.include("started empty");
    expect(from(null, true)).to.include("started empty");
    expect(from("shop.balsa", true)).to.match(/from the backup shop.balsa$/);
    expect(from("shop.balsa", false)).to.include("may be gone");
  });
});

describe("balsa recover at an instance that rejects it", () => {
  it("prints the reason without the escapes of JSON", async () => {
    const detail = 'the cluster "shop" in C:\\data has a leader';
    const server = createServer((_, response) => response.writeHead(409).end(JSON.stringify({ detail })));
    await once(server.listen(0, "127.0.0.1"), "listening");
    const endpoint = `127.0.0.1:${(server.address() as AddressInfo).port}`;
    const result = await callCli(["recover", "--endpoints", endpoint]).finally(() => server.close());
    expect(result).to.include({ code: 1, stderr: `balsa: ${endpoint}: ${detail}\n` });
  });
});

describe("balsa recover behind a proxy", () => {
  it("says that the recovery may have started, unless the request was rejected", async () => {
    for (const status of [404, 502, 403, "node"] as const) {
      const proxy = await startFakeNode(({ method }, response) => {
        if (method === "GET") respondJson(response, 200, peer(1, { stage: settled, processId: "a".repeat(32) }).status);
        else if (status === "node") problem(response, 503, "NO_LEADER", "not-applied");
        else response.writeHead(status).end();
      });
      const { stderr } = await callCli(["recover", "--yes", "--endpoints", proxy.endpoint]);
      await proxy.close();
      expect(proxy.requests.at(-1)?.method, stderr).to.equal("POST");
      expect(stderr.includes("may have started"), stderr).to.equal(status === 404 || status === 502);
    }
  });
});
