/**
 * @module
 * The client over fetch against a node: in Node, and in a browser where there is one.
 */

import { readFileSync } from "node:fs";
import { readFile } from "node:fs/promises";
import { createServer, type Server } from "node:http";
import type { AddressInfo } from "node:net";
import { expect } from "chai";
import { transformSync } from "esbuild";
import { after, before, describe, it } from "mocha";
import type * as fetchClient from "../../../src/client/fetch-client.ts";
import { BalsaClient } from "../../../src/client/fetch-client.ts";
import type { BalsaNode } from "../../../src/cluster/options/options.ts";
import { startNode } from "../../../src/index.ts";
import { findChromium, launchChromium } from "../../support/browser.ts";
import { expectedOf, runScenario } from "../../support/cluster/fetch-scenario.ts";
import { skip } from "../../support/host/platform.ts";

const bundles = import.meta.resolve("balsa");
const scenario = readFileSync(new URL("../../support/cluster/fetch-scenario.ts", import.meta.url));

/** The page that a browser opens. It runs the scenario, and posts the result back to its server. */
function pageFor(endpoint: string): string {
  return `<!doctype html><meta charset="utf-8"><script type="module">
    const post = (findings) => fetch("/findings", { method: "POST", body: JSON.stringify(findings) });
    try {
      const { BalsaClient } = await import("/fetch-client.js");
      const { runScenario } = await import("/scenario.js");
      await post(await runScenario(new BalsaClient({ endpoints: [${JSON.stringify(endpoint)}] }), "browser"));
    } catch (error) {
      await post({ error: String(error) });
    }
  </script>`;
}

describe("the client over fetch", () => {
  let node: BalsaNode;
  let site: Server;
  let origin: string;
  let onFindings: (findings: unknown) => void = () => undefined;

  before(async () => {
    site = createServer((request, response) => {
      const { url = "/", method } = request;
      if (method === "POST") {
        let text = "";
        request.on("data", (chunk: Buffer) => {
          text += chunk.toString();
        });
        request.on("end", () => {
          response.end();
          onFindings(JSON.parse(text));
        });
      } else if (url === "/") {
        response.writeHead(200, { "content-type": "text/html" }).end(pageFor(node.httpUrl));
      } else if (url === "/empty") {
        response.writeHead(200, { "content-type": "text/html" }).end("<!doctype html>");
      } else {
        const found = (code: Buffer | string): void =>
          void response.writeHead(200, { "content-type": "text/javascript" }).end(code);
        if (url === "/scenario.js") found(transformSync(scenario, { loader: "ts" }).code);
        else readFile(new URL(`.${url}`, bundles)).then(found, () => response.writeHead(404).end());
      }
    });
    await new Promise<void>((resolve) => site.listen(0, "127.0.0.1", resolve));
    origin = `http://127.0.0.1:${(site.address() as AddressInfo).port}`;
    node = await startNode({ corsOrigins: [origin] });
    await node.ready();
  });

  after(async () => {
    site.close();
    site.closeAllConnections();
    await node.close();
  });

  it("does in Node what it does over node:http", async () => {
    await using client = new BalsaClient({ endpoints: [node.httpUrl] });
    expect(await runScenario(client, "node")).to.deep.equal(expectedOf("node"));
  });

  it("rejects the only keys that no URL can name", async () => {
    await using client = new BalsaClient({ endpoints: [node.httpUrl] });
    expect(await client.put("..", "1").catch((cause: unknown) => cause)).to.include({ code: "BAD_REQUEST" });
  });

  it("follows 500 keys in a browser through watchRanges, and still reads and writes", async function () {
    const path = findChromium();
    if (path === undefined) skip(this, "no Chromium is on the PATH, and CHROMIUM names none");
    this.timeout(60_000);
    await using browser = await launchChromium(path);
    const page = await browser.newPage();
    await page.goto(`${origin}/empty`);
    const bundle = await page.evaluateHandle<typeof fetchClient>('import("/fetch-client.js")');
    const keys = Array.from({ length: 500 }, (_, at) => `${at}/followed`);
    const findings = await page.evaluate(
      async ({ balsa, endpoint, followed }) => {
        const client = new balsa.BalsaClient({ endpoints: [endpoint], timeoutMs: 30_000 });
        const ranges = followed.map((key) => ({ key }));
        const changes = balsa.watchRanges(client, ranges);
        await changes.started;
        await client.put("unfollowed", "1");
        await client.putAll(Object.fromEntries(followed.map((key) => [key, "1"])));
        const read = await client.getText("unfollowed");
        const seen: string[] = [];
        for await (const { key } of changes) if (seen.push(balsa.textOf(key)) === followed.length) break;
        await Promise.all(ranges.slice(0, 6).map((range) => client.watch(range).started));
        return { read, seen, blocked: await client.get("unfollowed", { timeoutMs: 200 }).catch(String) };
      },
      { balsa: bundle, endpoint: node.httpUrl, followed: keys },
    );
    expect(findings.read).to.equal("1");
    expect(findings.seen).to.have.members(keys);
    expect(findings.blocked).to.match(/six connections.*watchRanges/);
  });

  it("works in a browser on another origin", async function () {
    const path = findChromium();
    if (path === undefined) skip(this, "no Chromium is on the PATH, and CHROMIUM names none");
    this.timeout(60_000);
    const findings = new Promise((resolve) => {
      onFindings = resolve;
    });
    await using browser = await launchChromium(path);
    const page = await browser.newPage();
    await page.goto(origin);
    expect(await findings).to.deep.equal(expectedOf("browser"));
  });
});
