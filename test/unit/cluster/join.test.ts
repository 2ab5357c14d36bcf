import { once } from "node:events";
import { mkdtemp, rm } from "node:fs/promises";
import { createServer, type RequestListener, type Server } from "node:http";
import { createServer as createTcpServer } from "node:net";
import { tmpdir } from "node:os";
import { resolve } from "node:path";
import { expect } from "chai";
import { afterEach, describe, it } from "mocha";
import { freePortRange } from "../../../scripts/stage/ports.ts";
import { StartError } from "../../../src/base/errors/balsa-error.ts";
import type { LogLine } from "../../../src/base/logger.ts";
import { identify } from "../../../src/cluster/join/identify.ts";
import { findSeed, type JoinRequest, join } from "../../../src/cluster/join/join.ts";
import { NodeCalls } from "../../../src/cluster/join/node-calls.ts";
import type { OptionSyntax } from "../../../src/cluster/options/option-names.ts";
import type { NodeOptions } from "../../../src/cluster/options/options.ts";
import { openDataDirectory } from "../../../src/storage/directory/data-directory.ts";
import { plainCalls } from "../../support/cluster/plain-calls.ts";

const request: JoinRequest = {
  id: "n2",
  httpAddr: "127.0.0.1:8092",
  raftAddr: "127.0.0.1:9092",
  incarnation: "abc",
  role: "voter",
};

const servers: Server[] = [];

async function listen(response: RequestListener): Promise<string> {
  const server = createServer(response).listen(0, "127.0.0.1");
  servers.push(server);
  await once(server, "listening");
  const address = server.address();
  return `http://127.0.0.1:${address !== null && typeof address === "object" ? address.port : 0}`;
}

async function failureOf(work: Promise<unknown>): Promise<unknown> {
  return await work.then(
    () => null,
    (cause: unknown) => cause,
  );
}

const seeds = (...urls: string[]) => ({ urls, clusterId: "c1" });

const never = new AbortController().signal;

describe("joining", () => {
  afterEach(() => {
    for (const server of servers.splice(0)) server.close().closeAllConnections();
  });

  it("retries after each temporary rejection, and logs each reason once", async () => {
    const responses = [
      [409, { code: "CONFIG_CHANGE_PENDING", detail: "another change" }],
      [409, { code: "CONFIG_CHANGE_PENDING", detail: "another change" }],
      [503, { code: "NO_LEADER", detail: "no leader" }],
      [408, { code: "REQUEST_TIMEOUT", detail: "too slow" }],
      [429, {}],
      [200, {}],
    ] as const;
    let requested = 0;
    const url = await listen((_, response) => {
      const [status, body] = responses[requested++] ?? [500, {}];
      response.writeHead(status, { "content-type": "application/json" }).end(JSON.stringify(body));
    });
    const reasons: string[] = [];
    await join(plainCalls, seeds(url), request, never, (why) => reasons.push(why));
    expect(requested).to.equal(6);
    expect(reasons).to.deep.equal(["another change", "no leader", "too slow", "status 429"]);
  });

  it("outlasts a proxy's temporary pages, but not a node's 404", async () => {
    const pages = [404, 425, 499];
    const url = await listen(({ method }, response) => {
      const status = method === "GET" ? 404 : pages.shift();
      if (status !== undefined) response.writeHead(status).end("a page");
      else response.writeHead(404).end(JSON.stringify({ outcome: "not-applied", detail: "no such route" }));
    });
    const expected = pages.map((status) => `a proxy responded ${status} to ${url}/join in place of the node`);
    const reasons: string[] = [];
    const failure = await failureOf(join(plainCalls, seeds(url), request, never, (why) => reasons.push(why)));
    expect(reasons).to.deep.equal(expected);
    expect(String(failure)).to.contain("rejects this node: no such route");
  });

  it("fails if a proxy's 404 recurs while the node serves its status", async () => {
    let pages = 1;
    const url = await listen(({ method }, response) => {
      if (method === "POST" && pages-- > 0) response.writeHead(404).end("a page");
      else response.end('{"clusterId":"c1"}');
    });
    const tryToJoin = () => failureOf(join(plainCalls, seeds(url), request, never, () => undefined));
    expect(await tryToJoin()).to.equal(null);
    pages = 2;
    expect(String(await tryToJoin())).to.match(/rejects this node: status 404.*blocks \/join/);
  });

  it("sends its token wherever a proxy's 404s end, but not if the proxy blocks the probes", async () => {
    const calls = new NodeCalls({ of: () => ({ mode: "off" }) }, "token");
    let pages = 0;
    let blocksProbes = false;
    const url = await listen(({ method, headers }, response) => {
      if (pages-- > 0 || (blocksProbes && method === "GET")) response.writeHead(404).end();
      else if (method === "GET") response.end(JSON.stringify({ kind: "anonymous", tokens: "required" }));
      else response.writeHead(headers.authorization === "Bearer token" ? 200 : 401).end();
    });
    const tryToJoin = () => failureOf(join(calls, seeds(url), request, never, () => undefined));
    for (const count of [1, 2, 3]) {
      pages = count;
      expect(await tryToJoin(), `after ${count} pages`).to.equal(null);
    }
    blocksProbes = true;
    expect(String(await tryToJoin())).to.contain("rejects this node: status 401");
  });

  it("logs that it waits while no node responds", async function () {
    this.timeout(20_000);
    let answer: () => void = () => undefined;
    const url = await listen((_, response) => {
      answer = () => void response.writeHead(200, { "content-type": "application/json" }).end("{}");
    });
    const reasons: string[] = [];
    await join(plainCalls, seeds(url), request, never, (why) => {
      reasons.push(why);
      answer();
    });
    expect(reasons.join()).to.match(/has not responded yet: this node is catching up, or the cluster has no leader$/);
  });

  it("logs that it catches up, and does not doubt the leader, while a snapshot arrives", async function () {
    this.timeout(20_000);
    let respond: () => void = () => undefined;
    const url = await listen((_, response) => {
      respond = () => void response.writeHead(200, { "content-type": "application/json" }).end("{}");
    });
    const reasons: string[] = [];
    await join(
      plainCalls,
      { ...seeds(url), catchUp: () => "receiving the leader's snapshot" },
      request,
      never,
      (why) => {
        reasons.push(why);
        respond();
      },
    );
    expect(reasons[0]).to.equal("this node is catching up: receiving the leader's snapshot");
  });

  it("gives up on a permanent rejection, with the cluster's message", async () => {
    const url = await listen((_, response) => {
      response.writeHead(409).end(JSON.stringify({ code: "MEMBER_EXISTS", detail: "n2 lives elsewhere" }));
    });
    const failure = await failureOf(join(plainCalls, seeds(url), request, never, () => undefined));
    expect(failure).to.be.instanceOf(StartError);
    expect(String(failure)).to.contain("n2 lives elsewhere");
  });

  it("ends at once and aborts its request when it is cancelled", async () => {
    const abandon = new AbortController();
    let gone: Promise<unknown> = Promise.resolve();
    const url = await listen((incoming) => {
      gone = once(incoming.socket, "close");
      abandon.abort();
    });
    await join(plainCalls, seeds(url), request, abandon.signal, () =>
      expect.fail("an abandoned join has nothing to say"),
    );
    await gone;
  });

  it("waits for a node that is not up yet, and logs each reason", async () => {
    const port = await freePortRange(1);
    const lines: string[] = [];
    const responses = [502, 503, 408, 429, 200];
    let attempts = 0;
    const { clusterId } = await findSeed(plainCalls, [`http://127.0.0.1:${port}`], (line) => {
      lines.push(line);
      if (lines.length > 1) return;
      servers.push(
        createServer((_, response) => {
          response.writeHead(responses[attempts++] ?? 200).end(JSON.stringify({ clusterId: "c1" }));
        }).listen(port, "127.0.0.1"),
      );
    });
    expect(clusterId).to.equal("c1");
    expect(lines).to.have.length(5);
    expect(lines[0]).to.match(/^no node responds at http:.*ECONNREFUSED.*trying again$/);
    expect(lines[2]).to.include("status 503");
  });

  it("finds the one node among several URLs, wherever it stands", async () => {
    const others = await Promise.all(
      [404, 502].map((status) => listen((_, response) => response.writeHead(status).end())),
    );
    const url = await listen((_, response) => response.end('{"clusterId":"c1"}'));
    for (const at of [0, 1, 2]) {
      const found = await findSeed(plainCalls, others.toSpliced(at, 0, url), () => undefined);
      expect(found).to.deep.equal({ url, clusterId: "c1" });
    }
  });

  it("warns only if a fallback URL decides the cluster", async () => {
    const down = await listen((_, response) => response.writeHead(502).end());
    const up = await listen((_, response) => response.end('{"clusterId":"c1"}'));
    async function warningsOf(url: string, ...fallbackUrls: string[]): Promise<string[]> {
      const data = await mkdtemp(resolve(tmpdir(), "balsa-join-"));
      const lines: LogLine[] = [];
      const options = { id: "n2", begin: { kind: "join", url, fallbackUrls }, log: lines.push.bind(lines) };
      try {
        const directory = await openDataDirectory(data, { nodeId: "n2" });
        await identify(directory, options as unknown as NodeOptions, {} as OptionSyntax, plainCalls);
      } finally {
        await rm(data, { recursive: true });
      }
      return lines.filter(({ level }) => level === "warn").map(({ message }) => message);
    }
    expect(await warningsOf(up, down)).to.deep.equal([]);
    expect(String(await warningsOf(down, up))).to.include(`joining cluster c1 through ${up}, because ${down} failed`);
  });

  it("joins through another member if its seed fails, but never through another cluster", async () => {
    const joined: string[] = [];
    const memberOf = (clusterId: string): Promise<string> =>
      listen(({ url }, response) => {
        if (url === "/join") joined.push(clusterId);
        response.end(JSON.stringify({ clusterId }));
      });
    const failed = await listen(({ socket }) => socket.destroy());
    await join(plainCalls, seeds(failed, await memberOf("c2"), await memberOf("c1")), request, never, () => undefined);
    expect(joined).to.deep.equal(["c1"]);
  });

  it("waits for a node that is waiting for its own resync", async () => {
    const statuses = [{ clusterId: null, role: "repairing" }, { clusterId: "c1" }];
    const url = await listen((_, response) => response.end(JSON.stringify(statuses.shift())));
    expect(await findSeed(plainCalls, [url], () => undefined)).to.deep.equal({ url, clusterId: "c1" });
  });

  it("ends the wait on its signal, with the signal's reason", async () => {
    const end = new AbortController();
    const failure = await failureOf(findSeed(plainCalls, ["http://127.0.0.1:1"], () => end.abort(), end.signal));
    expect(failure).to.be.instanceOf(StartError);
    expect(String(failure)).to.match(/no node responded at http:\/\/127\.0\.0\.1:1,.*ECONNREFUSED/);
  });

  it("does not wait when another kind of server responds, or no request is possible", async () => {
    const web = await listen((_, response) => response.writeHead(404).end("not here"));
    const silent = (): void => undefined;
    expect(String(await failureOf(findSeed(plainCalls, [web], silent)))).to.contain(
      "not a node of a Balsa cluster (status 404)",
    );
    expect(String(await failureOf(findSeed(plainCalls, ["http://127.0.0.1:99999"], silent)))).to.contain(
      "is no node: ",
    );
    const mail = createTcpServer((socket) => socket.end("220 mail.example ESMTP\r\n")).listen(0, "127.0.0.1");
    await once(mail, "listening");
    const address = mail.address();
    const port = address !== null && typeof address === "object" ? address.port : 0;
    expect(String(await failureOf(findSeed(plainCalls, [`http://127.0.0.1:${port}`], silent)))).to.contain(
      "is no node: ",
    );
    mail.close();
  });
});
