import { once } from "node:events";
import { rename, writeFile } from "node:fs/promises";
import { Agent } from "node:https";
import { join } from "node:path";
import { connect } from "node:tls";
import { expect } from "chai";
import { before, beforeEach, describe, it } from "mocha";
import { exchangeJson } from "../../../src/cluster/join/http-exchange.ts";
import { BalsaClient, type LogLine, startCluster, startNode } from "../../../src/index.ts";
import { makeCa, makeNodeCertificate, type TestCertificate } from "../../support/certificates.ts";
import { temporaryDirectory } from "../../support/host/temporary.ts";
import { until } from "../../support/until.ts";

describe("nodes whose clients have TLS", () => {
  const authority = makeCa();
  const first = makeNodeCertificate(authority, "n1");
  let directory: string;
  let files: { readonly cert: string; readonly key: string };

  before(() => {
    directory = temporaryDirectory();
    files = { cert: join(directory, "node.pem"), key: join(directory, "node.key") };
  });
  beforeEach(() => save(first));

  async function save({ cert, key }: TestCertificate): Promise<void> {
    for (const [path, text] of [
      [files.cert, cert],
      [files.key, key],
    ] as const) {
      await writeFile(`${path}.new`, text, { mode: 0o600 });
      await rename(`${path}.new`, path);
    }
  }

  async function shownAt(url: string): Promise<string | undefined> {
    const socket = connect({ port: Number(new URL(url).port), host: "localhost", ca: authority.cert });
    await once(socket, "secureConnect");
    const shown = socket.getPeerX509Certificate()?.fingerprint256;
    socket.destroy();
    return shown;
  }

  it("are served at https://, also to their own client, and reload a replaced certificate while they run", async () => {
    await using node = await startNode({ tls: files });
    await node.ready();
    expect(node.httpUrl).match(/^https:/);
    await node.client.put("a", "1");
    await using client = new BalsaClient({ endpoints: [node.httpUrl], tls: { ca: authority.cert } });
    expect(String((await client.get("a"))?.value)).equal("1");
    expect(await shownAt(node.httpUrl)).equal(first.certificate.fingerprint256);
    const second = makeNodeCertificate(authority, "n1", 60);
    await save(second);
    await until("the new certificate is served", async () => {
      return (await shownAt(node.httpUrl)) === second.certificate.fingerprint256 || undefined;
    });
    await client.put("a", "2");
    const agent = new Agent({ ca: authority.cert });
    const { body } = await exchangeJson("GET", `${node.httpUrl}/status`, undefined, { timeoutMs: 5_000, agent });
    const expiresAt = new Date(second.certificate.validTo).toISOString();
    expect(body["tls"]).deep.equal({ http: { mode: "required", expiresAt }, peer: { mode: "off" } });
  });

  it("also accept plain requests when allowed", async () => {
    await using node = await startNode({ tls: { ...files, mode: "both" } });
    await node.ready();
    expect(node.httpUrl).match(/^http:/);
    await node.client.put("a", "1");
    const endpoints = [node.httpUrl.replace("http:", "https:")];
    await using client = new BalsaClient({ endpoints, tls: { ca: authority.cert } });
    expect(String((await client.get("a"))?.value)).equal("1");
  });

  it("warn when their certificate does not cover their advertised name", async () => {
    const lines: string[] = [];
    const log = ({ message }: LogLine): void => void lines.push(message);
    await using node = await startNode({ tls: files, advertiseHttp: "n1.example:8091", log });
    expect(lines.join("\n")).contain("clients are told to reach this node at n1.example, and its certificate");
    await node.ready();
  });

  it("form a cluster", async () => {
    await using cluster = await startCluster({ tls: { ...files, ca: authority.cert } });
    await cluster.client.put("a", "1");
    await cluster.transfer("n2");
    await cluster.remove("n3");
    expect(String((await cluster.client.get("a"))?.value)).equal("1");
  });
});
