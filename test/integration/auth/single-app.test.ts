/**
 * @module
 * The node of a single app, which requires the token in its directory.
 */

import { once } from "node:events";
import { existsSync } from "node:fs";
import { readFile, writeFile } from "node:fs/promises";
import { createServer } from "node:http";
import { connect, type Socket } from "node:net";
import { join } from "node:path";
import { expect } from "chai";
import { afterEach, beforeEach, describe, it } from "mocha";
import { directoryHeaderOf } from "../../../src/base/http/private-node.ts";
import { OwnerTransport } from "../../../src/cli/io/owner-transport.ts";
import { BalsaClient } from "../../../src/client/balsa-client.ts";
import { NodeTransport } from "../../../src/client/transport/node-transport.ts";
import { type AutoInstance, type AutoOptions, auto } from "../../../src/index.ts";
import { problem, startFakeNode } from "../../support/client/fake-node.ts";
import { callCli } from "../../support/cluster/call-cli.ts";
import { Instances } from "../../support/cluster/instances.ts";
import { runCli } from "../../support/cluster/run-cli.ts";
import { failureOf, untilTrue } from "../../support/until.ts";

let instances: Instances;

function start(options: Partial<AutoOptions> = {}): Promise<AutoInstance> {
  return instances.start(0, { peers: instances.addresses(0), expect: 1, ...options });
}

interface Init {
  readonly method?: string;
  readonly headers?: Record<string, string>;
}

function send(path: string, init: Init = {}): Promise<Response> {
  return fetch(`http://${instances.address(0)}${path}`, { ...init, headers: { connection: "close", ...init.headers } });
}

async function connectToRaft({ client }: AutoInstance): Promise<Socket> {
  const [member] = await client.members.list();
  const [host, port] = member?.raftAddr.split(":") ?? [];
  return connect(Number(port), host);
}

const statusOf = async (path: string, init?: Init): Promise<number> => (await send(path, init)).status;
const logged = (text: string): Promise<unknown> =>
  untilTrue(text, () => instances.lines.some((line) => line.includes(text)));

function withInstances(this: Mocha.Suite): void {
  this.timeout(60_000);
  beforeEach(async () => {
    instances = await Instances.create(2);
  });
  afterEach(() => instances.close());
}

describe("the node of a single app", function () {
  withInstances.call(this);

  it("serves only the probes without its token, and says where that is", async () => {
    const { client } = await start();
    await client.put("order", "paid");
    for (const path of ["/key/order", "/snapshot", "/status", "/metrics", "/cluster/instance"])
      expect(await statusOf(path), path).to.equal(401);
    expect(await statusOf("/key/order", { method: "DELETE" })).to.equal(401);
    expect([await statusOf("/livez"), await statusOf("/readyz")]).to.eql([200, 200]);
    const { detail } = (await (await send("/key/order")).json()) as { detail: string };
    expect(detail).to.include("auto/token").and.include(instances.data(0)).and.include("BALSA_TOKENS=off");
    const token = (await readFile(join(instances.data(0), "auto", "token"), "utf8")).trim();
    expect(await (await send("/key/order", { headers: { authorization: `Bearer ${token}` } })).text()).to.equal("paid");
    const scraper = await client.tokens.create("scraper", { observe: true });
    expect(await statusOf("/metrics", { headers: { authorization: `Bearer ${scraper.token}` } })).to.equal(200);
    expect(instances.lines.join()).to.not.include(token);
  });

  it("closes a connection to its Raft port without a response, and tells a peer what to set", async () => {
    const socket = await connectToRaft(await start());
    socket.write("hello");
    expect(await socket.toArray()).to.eql([]);
    await logged("a single app takes no peers");
    void instances.start(1, { peers: instances.addresses(0, 1), expect: 1 });
    await logged("BALSA_TOKENS=off opens the node");
  });

  it("does not take a check of its Raft port for a peer", async () => {
    const instance = await start();
    await (await connectToRaft(instance)).end().toArray();
    await instance.close();
    expect(instances.lines.join()).to.not.include("takes no peers");
  });

  it("serves a sibling, also one with tokens off, which opens it when it takes over", async () => {
    const owner = await start();
    const sibling = await start();
    await sibling.client.put("order", "paid");
    await owner.close();
    await untilTrue("it takes over", () => sibling.role === "voter");
    expect(await statusOf("/key/order")).to.equal(401);
    const opened = await start({ tokens: "off" });
    expect(await opened.client.getText("order")).to.equal("paid");
    await sibling.close();
    await untilTrue("it takes over", () => opened.role === "voter");
    expect(await statusOf("/key/order")).to.equal(200);
  });

  it("is open under balsa serve --auto", async () => {
    const args = ["serve", "--auto", "shop", "--expect", "1", "--peer", instances.address(0)];
    let status: Promise<number> | undefined;
    await runCli([...args, "--data", instances.data(0)], {
      onOutput(_, binary) {
        status ??= statusOf("/status").finally(() => binary.kill());
      },
    });
    expect(await status).to.equal(200);
  });
});

describe("the command line at a single app", function () {
  withInstances.call(this);

  it("needs no setting with --endpoints, also for a temporary directory", async () => {
    await using balsa = await auto({ name: "shop", temporary: true, log: () => undefined });
    const endpoints = ["--endpoints", `localhost:${balsa.client.endpoints[0]?.port}`];
    const value = Buffer.alloc(1_000_000, "x");
    const put = await runCli(["put", "large", ...endpoints], { stdin: value });
    expect(put.code, put.stderr).to.equal(0);
    expect(await balsa.client.getText("large")).to.equal(String(value));
    expect(String((await callCli(["token", "whoami", ...endpoints])).stdout)).to.include("owner");
    expect((await callCli(["health", ...endpoints])).code).to.equal(0);
  });

  it("reaches an instance that waits without a node", async () => {
    void start({ found: false });
    await logged("`found: false` forbids creating");
    expect(await statusOf("/cluster/instance")).to.equal(401);
    const { stderr } = await callCli(["recover", "--endpoints", instances.address(0)]);
    expect(stderr).to.include("nothing was changed: use --yes");
  });

  it("sends no token to another server that names the directory", async () => {
    await start();
    const other = await startFakeNode((_, response) => {
      response.setHeader(...directoryHeaderOf(instances.data(0)));
      problem(response, 401, "UNAUTHENTICATED", "not-applied");
    });
    const { code, stderr } = await callCli(["get", "order", "--endpoints", other.endpoint]).finally(() =>
      other.close(),
    );
    expect(code).to.equal(1);
    expect(stderr).to.include("UNAUTHENTICATED");
    expect(other.requests.map(({ headers }) => headers.authorization)).to.eql([undefined]);
  });

  it("stops sending the token once the app has ended, even if it was killed", async () => {
    const app = await start();
    const endpoints = [instances.address(0)];
    await using client = new BalsaClient({ endpoints, timeoutMs: 30_000 }, new OwnerTransport(new NodeTransport()));
    await client.put("order", "paid");
    const file = join(instances.data(0), "local-access.json");
    const leftByKill = await readFile(file);
    await app.close();
    expect(existsSync(file)).to.equal(false);
    await writeFile(file, leftByKill);
    const received: (string | undefined)[] = [];
    await using other = createServer(({ headers }, response) => {
      received.push(headers.authorization);
      problem(response, 403, "FORBIDDEN", "not-applied");
    }).listen(Number(endpoints[0]?.split(":")[1]), "127.0.0.1");
    await once(other, "listening");
    expect(await failureOf(client.get("order"))).to.have.property("code", "FORBIDDEN");
    expect(received).to.eql([undefined]);
  });
});
