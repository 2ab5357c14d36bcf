import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import { expect } from "chai";
import { afterEach, beforeEach, describe, it } from "mocha";
import { freePorts } from "../../../scripts/stage/ports.ts";
import { type BalsaNode, type StartOptions, startNode } from "../../../src/index.ts";
import { temporaryDirectory } from "../../support/host/temporary.ts";
import { until } from "../../support/until.ts";

const ids = ["n1", "n2", "n3"] as const;

describe("nodes that have all moved at once", function () {
  this.timeout(60_000);
  let directory = "";
  let nodes: BalsaNode[] = [];

  beforeEach(() => {
    directory = temporaryDirectory();
  });

  afterEach(async () => {
    await Promise.all(nodes.map((node) => node.crash()));
  });

  async function start(at: number, options: StartOptions): Promise<BalsaNode> {
    const id = ids[at] ?? "";
    return await startNode({ tickMs: 50, ...options, id, data: join(directory, id) });
  }

  async function untilAllAreListed(): Promise<void> {
    const actual = nodes.map(({ id, httpUrl, raftAddr }) => `${id} ${new URL(httpUrl).host} ${raftAddr}`);
    for (const node of nodes) {
      await until(`${node.id} knows all new addresses`, async () => {
        const listed = (await node.client.members.list()).map(
          ({ id, httpAddr, raftAddr }) => `${id} ${httpAddr} ${raftAddr}`,
        );
        return listed.sort().join() === actual.join() ? true : undefined;
      });
    }
  }

  it("find each other at the URLs that they are given, and tell the cluster where they are, also after a swap", async () => {
    const first = await start(0, { begin: { kind: "bootstrap" } });
    await first.ready();
    const begin = { kind: "join", url: first.httpUrl, learner: false } as const;
    nodes = [first, await start(1, { begin }), await start(2, { begin })];
    await Promise.all(nodes.map((node) => node.ready()));
    await first.client.put("kept", "1");
    await Promise.all(nodes.map((node) => node.crash()));

    const ports = await freePorts(6);
    const [https, rafts] = [ports.slice(0, 3), ports.slice(3)].map((row) => row.map((port) => `127.0.0.1:${port}`));
    const startAt = (slots: readonly number[]) =>
      Promise.all(
        slots.map((slot, at) => {
          const peers = (https ?? []).filter((_http, other) => other !== slot).map((http) => `http://${http}`);
          return start(at, {
            begin: { kind: "continue" },
            http: https?.[slot] ?? "",
            raft: rafts?.[slot] ?? "",
            peers,
          });
        }),
      );
    nodes = await startAt([0, 1, 2]);
    await Promise.all(nodes.map((node) => node.ready()));
    const [, second] = nodes;
    expect(await second?.client.getText("kept")).to.equal("1");
    await untilAllAreListed();

    await Promise.all(nodes.map((node) => node.crash()));
    nodes = await startAt([0, 2, 1]); // n2 and n3 swap their addresses.
    await untilAllAreListed();
  });

  it("warn that a directory of another cluster does not join", async () => {
    const warnings: string[] = [];
    const log: StartOptions["log"] = ({ message }) => {
      if (/does not join/.test(message)) warnings.push(message);
    };
    const bootstrap = { begin: { kind: "bootstrap" } } as const;
    const joining = ({ httpUrl }: BalsaNode) =>
      ({ begin: { kind: "join", url: httpUrl, learner: true }, log }) as const;
    const [first, second] = await Promise.all([start(0, bootstrap), start(1, bootstrap)]);
    nodes = [first, second];
    await Promise.all(nodes.map((node) => node.ready()));
    const third = await start(2, joining(second));
    nodes.push(third);
    await third.ready();
    await Promise.all([first.close(), third.close()]);

    const alone = await start(0, joining(second));
    nodes.push(alone, await start(2, joining(alone)));
    await until("both have warned", async () => (warnings.length >= 2 ? true : undefined));
    expect(warnings).to.have.length(2);
    expect(warnings.join("\n"))
      .to.match(/n1 has bootstrapped a cluster of its own/)
      .and.match(/n3 belongs to another cluster/);
  });

  it("send nothing to their original join URL, which may belong to another server by now", async () => {
    const requested: unknown[] = [];
    const unidentified = createServer((request, response) => {
      requested.push(request.url);
      response.end("{}");
    }).listen(0, "127.0.0.1");
    await once(unidentified, "listening");
    try {
      const first = await start(0, { begin: { kind: "bootstrap" } });
      await first.ready();
      await first.close();
      const url = `http://127.0.0.1:${(unidentified.address() as AddressInfo).port}`;
      const moved = await start(0, { begin: { kind: "join", url, learner: false } });
      nodes = [moved];
      await until("the cluster knows the new address", async () => {
        const [member] = await moved.client.members.list();
        return member?.httpAddr === new URL(moved.httpUrl).host ? true : undefined;
      });
      expect(requested).to.deep.equal([]);
    } finally {
      unidentified.close();
    }
  });
});
