import { writeFile } from "node:fs/promises";
import { join } from "node:path";
import { setTimeout } from "node:timers/promises";
import { expect } from "chai";
import { afterEach, beforeEach, describe, it } from "mocha";
import type { TlsMode } from "../../../src/base/tls/mode.ts";
import { BalsaClient } from "../../../src/client/index.ts";
import { type BalsaNode, type Begin, StartError, type StartOptions, startNode } from "../../../src/index.ts";
import { makeCa, makeCertificate, makeNodeCertificate, type TestCertificate } from "../../support/certificates.ts";
import { temporaryDirectory } from "../../support/host/temporary.ts";
import { failureOf, until } from "../../support/until.ts";

const ids = ["n1", "n2", "n3"] as const;

/** Nodes of one cluster on this machine, each with files of its own. */
class TlsCluster {
  readonly directory: string;
  readonly nodes = new Map<string, BalsaNode>();
  /** Each node's log lines since its last start. */
  readonly lines = new Map<string, string[]>();
  readonly authority: TestCertificate = makeCa("one");

  constructor(directory: string) {
    this.directory = directory;
  }

  get urls(): readonly string[] {
    return [...this.nodes.values()].map(({ httpUrl }) => httpUrl);
  }

  /** Gives node `id` a certificate, by default for itself, and the CAs that it accepts. */
  async issue(id: string, by: TestCertificate, accepted: readonly TestCertificate[], holder = id): Promise<void> {
    await this.give(id, makeNodeCertificate(by, holder), accepted);
  }

  async give(id: string, { cert, key }: TestCertificate, accepted: readonly TestCertificate[]): Promise<void> {
    await writeFile(this.#path(id, "cert"), cert);
    await writeFile(this.#path(id, "key"), key);
    await writeFile(this.#path(id, "ca"), accepted.map((authority) => authority.cert).join(""));
  }

  /** Starts a node, at its previous addresses if it ran before. */
  async start(
    id: string,
    mode: TlsMode,
    begin: Begin = { kind: "continue" },
    more: StartOptions = {},
  ): Promise<BalsaNode> {
    const before = this.nodes.get(id);
    await before?.close();
    const lines: string[] = [];
    this.lines.set(id, lines);
    const [cert, key, ca] = [this.#path(id, "cert"), this.#path(id, "key"), this.#path(id, "ca")];
    const node = await startNode({
      id,
      begin,
      data: join(this.directory, id),
      ...(before === undefined ? {} : { http: new URL(before.httpUrl).host, raft: before.raftAddr }),
      ...(mode === "off" ? {} : { peerTls: { mode, cert, key, ca } }),
      log: ({ message }) => void lines.push(message),
      ...more,
    });
    this.nodes.set(id, node);
    return node;
  }

  /** Starts a cluster of three members. */
  async bootstrap(mode: TlsMode): Promise<void> {
    const [first, ...others] = ids;
    const { httpUrl: url } = await this.start(first, mode, { kind: "bootstrap" });
    await this.nodes.get(first)?.ready();
    for (const id of others) {
      const node = await this.start(id, mode, { kind: "join", url, learner: false });
      await node.ready();
    }
  }

  async line(id: string, text: string): Promise<string> {
    return await until(`${id} says: ${text}`, () => this.lines.get(id)?.find((line) => line.includes(text)), 30_000);
  }

  async end(): Promise<void> {
    await Promise.all([...this.nodes.values()].map((node) => node.close()));
  }

  #path(id: string, what: string): string {
    return join(this.directory, `${id}.${what}`);
  }
}

/** Puts keys one after the other. The returned function stops that, and resolves with their number. */
function load(client: BalsaClient): () => Promise<number> {
  let isOver = false;
  const puts = (async () => {
    let count = 0;
    for (; !isOver; count += 1) {
      await client.put(`load/${count}`, String(count));
      await setTimeout(10); // Leaves the processor to the nodes that restart.
    }
    return count;
  })();
  puts.catch(() => undefined); // The error is reported when the load stops.
  return () => {
    isOver = true;
    return puts;
  };
}

describe("a cluster whose nodes authenticate each other by certificates", function () {
  this.timeout(120_000);
  let site: TlsCluster;

  beforeEach(async () => {
    site = new TlsCluster(temporaryDirectory());
    for (const id of ids) await site.issue(id, site.authority, [site.authority]);
  });
  afterEach(async () => {
    await site.end();
  });

  it("forms, elects a leader, and admits no node with a certificate from another CA", async () => {
    await site.bootstrap("required");
    for (const id of ids) {
      for (const other of ids) {
        if (other === id) continue;
        expect(await site.line(id, `connected to peer ${other} at`)).to.match(/ over TLS$/);
      }
    }
    const client = new BalsaClient({ endpoints: site.urls });
    await client.put("a", "1");
    const leader = [...site.nodes.values()].find(({ standing }) => standing.role === "leader");
    await leader?.crash();
    await client.put("a", "2");
    client.close();

    const unidentified = makeCa("another");
    await site.issue("n4", unidentified, [unidentified]);
    const [url = ""] = site.urls.filter((one) => one !== leader?.httpUrl);
    await site.start("n4", "required", { kind: "join", url, learner: false });
    const words = "the certificate of n4 is not signed by a trusted CA";
    const reported = [...site.nodes.keys()]
      .filter((id) => id !== "n4" && id !== leader?.id)
      .map((id) => site.line(id, words));
    await Promise.any(reported);
  });

  it("switches from plain to required TLS, node by node, without a failed request", async () => {
    await site.bootstrap("off");
    const client = new BalsaClient({ endpoints: site.urls });
    const end = load(client);
    // The way back has the same pairs of modes.
    for (const mode of ["both", "required"] as const) {
      for (const id of ids) await (await site.start(id, mode)).ready();
    }
    for (const id of ids) await site.line(id, "over TLS");
    const count = await end();
    expect(count).to.be.above(10);
    let stored = 0;
    for await (const _ of client.list({ prefix: "load/" })) stored += 1;
    expect(stored).to.equal(count);
    client.close();
  });

  it("accepts certificates from a new CA while it runs", async () => {
    await site.bootstrap("required");
    const next = makeCa("next");
    const { authority } = site;
    const renewals = [
      [authority, [authority, next]] as const,
      [next, [authority, next]] as const,
      [next, [next]] as const,
    ];
    for (const [by, accepted] of renewals) {
      for (const id of ids) site.lines.get(id)?.splice(0);
      for (const id of ids) await site.issue(id, by, accepted);
      for (const id of ids) await site.line(id, "reloaded");
    }
    await site.start("n1", "required");
    for (const id of ["n2", "n3"]) await site.line(id, "connected to peer n1");
    await site.nodes.get("n1")?.client.put("a", "1");
  });

  it("admits a node through one whose certificate names only its host", async () => {
    const hosts = ["localhost"];
    await site.give("n1", makeCertificate({ name: "host", issuer: site.authority, hosts }), [site.authority]);
    const first = await site.start("n1", "required", { kind: "bootstrap" }, { advertiseRaft: "localhost:0" });
    await first.ready();
    const second = await site.start("n2", "required", { kind: "join", url: first.httpUrl, learner: false });
    await second.ready();
    await second.client.put("a", "1");
  });

  it("warns a node whose certificate is from a CA that it does not accept itself", async () => {
    await site.issue("n1", makeCa("two"), [site.authority]);
    await site.start("n1", "required", { kind: "bootstrap" });
    expect(site.lines.get("n1")?.join("\n")).to.include("from a CA that n1 itself does not trust");
  });

  it("does not start a node with another node's certificate", async () => {
    await site.issue("n1", site.authority, [site.authority], "n2");
    const failure = await failureOf(site.start("n1", "required", { kind: "bootstrap" }));
    expect(failure).to.be.instanceOf(StartError);
    expect(String(failure)).to.include("is that of n2: make one with the name balsa://node/n1");
  });
});
