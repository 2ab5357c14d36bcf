import { once } from "node:events";
import { readdir, readFile, writeFile } from "node:fs/promises";
import { Agent, request } from "node:https";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { expect } from "chai";
import { afterEach, beforeEach, describe, it } from "mocha";
import { secretCaPem } from "../../../src/base/tls/secret-credentials.ts";
import type { ClientOptions } from "../../../src/client/index.ts";
import { exchangeJson } from "../../../src/cluster/join/http-exchange.ts";
import { BalsaClient, type BalsaNode, type StartOptions, startCluster, startNode } from "../../../src/index.ts";
import { callCli } from "../../support/cluster/call-cli.ts";
import { temporaryDirectory } from "../../support/host/temporary.ts";
import { failureOf, until } from "../../support/until.ts";

const secret = `balsa-secret-${"ab".repeat(32)}`;
const next = `balsa-secret-${"cd".repeat(32)}`;

describe("a cluster with a secret", function () {
  this.timeout(180_000);
  let directory = "";
  const nodes = new Map<string, BalsaNode>();
  const clients: BalsaClient[] = [];
  const logged: string[] = [];

  beforeEach(async () => {
    directory = temporaryDirectory();
  });
  afterEach(async () => {
    for (const client of clients.splice(0)) client.close();
    await Promise.all([...nodes.values()].map((node) => node.close()));
    nodes.clear();
    expect(logged.splice(0).join("\n")).not.to.match(/abababab|cdcdcdcd/);
  });

  /** Restarts a running node at its addresses. */
  async function start(id: string, options: StartOptions): Promise<BalsaNode> {
    const before = nodes.get(id);
    await before?.close();
    const addresses = before === undefined ? {} : { http: new URL(before.httpUrl).host, raft: before.raftAddr };
    const log = (line: object): void => void logged.push(JSON.stringify(line));
    const node = await startNode({ id, data: join(directory, id), log, ...addresses, ...options });
    nodes.set(id, node);
    await node.ready();
    return node;
  }

  function clientOf({ httpUrl }: BalsaNode, options: Partial<ClientOptions>): BalsaClient {
    const client = new BalsaClient({ endpoints: [httpUrl], timeoutMs: 20_000, ...options });
    clients.push(client);
    return client;
  }

  it("serves holders as admins, and others only with a token", async () => {
    await using cluster = await startCluster({ nodes: 1, secret });
    const [node = expect.fail()] = cluster.nodes;
    const ca = await secretCaPem(secret);
    const plain = await exchangeJson("GET", `${node.httpUrl.replace("https:", "http:")}/status`, undefined, {
      timeoutMs: 5_000,
    });
    expect(plain.status).to.equal(400);
    expect(await failureOf(clientOf(node, { tls: { ca } }).get("a"))).to.include({ code: "UNAUTHENTICATED" });
    // This client trusts the node, but its own certificate is from another secret.
    expect(await failureOf(clientOf(node, { secret: [next, secret] }).get("a"))).to.include({
      code: "UNAUTHENTICATED",
    });

    const { token } = await clientOf(node, { secret }).tokens.create("app", { read: ["a"], write: ["a"] });
    for (const options of [{ tls: { ca } }, { secret }]) {
      const app = clientOf(node, { ...options, token });
      await app.put("a", "1");
      expect(await failureOf(app.put("b", "1"))).to.include({ code: "FORBIDDEN" });
    }

    const status = await new Promise((resolve, reject) => {
      const options = { agent: new Agent({ ca }), servername: "localhost", headers: { host: "shop.internal" } };
      request(`${node.httpUrl}/livez`, options, (response) => resolve(response.resume().statusCode))
        .on("error", reject)
        .end();
    });
    expect(status, "any name is accepted").to.equal(200);
  });

  it("rotates it in three rounds of restarts, and only that revokes a holder", async () => {
    const first = await start("n1", { secret, begin: { kind: "bootstrap" } });
    const begin = { kind: "join", url: first.httpUrl.replace("https:", "http:"), learner: false } as const;
    const stranger = await failureOf(start("n3", { secret: next, begin }));
    expect(String(stranger)).to.contain("the node has another secret");
    // With two voters, every write needs the link between a restarted node and the other one.
    await start("n2", { secret, begin });
    const admin = clientOf(first, { secret: [secret, next] });
    await until("n2 votes", async () =>
      (await admin.members.list()).every(({ role }) => role === "voter") ? true : undefined,
    );
    const { token } = await admin.tokens.create("console", { observe: true });
    const asObserver = {
      agent: new Agent({ ca: await secretCaPem(secret) }),
      servername: "localhost",
      auth: `:${token}`,
    };
    await until("the status of n2 at n1", async () => {
      const [response] = await once(request(`${first.httpUrl}/cluster/status`, asObserver).end(), "response");
      const { members } = JSON.parse(await text(response));
      return members?.[1]?.status?.id === "n2" ? true : undefined;
    });
    const rounds = [[secret, next], [next, secret], [next]];
    for (const [round, list] of rounds.entries()) {
      for (const id of ["n1", "n2"])
        await clientOf(await start(id, { secret: list }), { secret: list }).put(`${round}/${id}`, "");
    }
    const old = await failureOf(clientOf(first, { secret, roundsMax: 1 }).get("a"));
    expect(String(old)).to.contain("the node has another secret");
    expect(await failureOf(admin.get("a"))).to.include({ code: "UNAUTHENTICATED" });

    const holder = clientOf(first, { secret: next });
    await holder.members.remove("n2");
    await holder.put("after", "");
    expect((await holder.keysPage({ prefix: "" })).items).to.have.length(7);
    await Promise.all([...nodes.values()].map((node) => node.close()));
    for (const entry of await readdir(directory, { recursive: true, withFileTypes: true })) {
      if (!entry.isFile()) continue;
      const content = await readFile(join(entry.parentPath, entry.name), "latin1");
      expect(/balsa-secret-|PRIVATE KEY/.test(content), entry.name).to.equal(false);
    }
  });

  it("rejects options that would weaken it, or send it", async () => {
    const cases: readonly (readonly [StartOptions, string])[] = [
      [{ secret: "" }, "secret is empty"],
      [{ secret: [secret, "hunter2"] }, "secret[1] is not in the format"],
      [{ secret, tokens: "accepted" }, "always requires authentication"],
      [{ secret, tls: { cert: "a.crt", key: "a.key" } }, "tls cannot be used with secret"],
      [{ nodeToken: secret }, "must never be sent"],
      [{ secrets: [secret] } as StartOptions, "Did you mean secret?"],
    ];
    for (const [options, message] of cases) {
      const error = String(await failureOf(startNode(options)));
      expect(error)
        .to.contain("StartError")
        .and.contain(message)
        .and.not.match(/hunter2|abab/);
    }
  });

  it("works with the secret and the CA that commands print, from a file as Windows saves it", async () => {
    const printed = (await callCli(["secret"])).stdout.toString();
    const node = await start("n1", { secret: printed, begin: { kind: "bootstrap" } });
    const file = join(directory, "balsa.secret");
    await writeFile(file, `\ufeff${printed.trim().toUpperCase()}\r\n${next}\r\n`, "utf16le");
    const endpoints = ["--endpoints", new URL(node.httpUrl).host];
    // The flag takes precedence over the variable.
    const created = await callCli(["token", "create", "ops", "--admin", "--secret-file", file, ...endpoints], {
      env: { BALSA_SECRET: next },
    });
    expect(created.code, created.stderr).to.equal(0);
    const { stdout: ca } = await callCli(["cert", "ca"], { env: { BALSA_SECRET: printed } });
    await clientOf(node, { tls: { ca }, token: created.stdout.toString() }).put("a", "1");

    const misplaced = await callCli(["get", "a", "--secret-file", secret]);
    expect(misplaced.code).to.equal(2);
    expect(misplaced.stderr).to.contain("BALSA_SECRET").and.not.contain("abab");
  });
});
