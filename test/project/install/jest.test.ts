/**
 * @module
 * The packed package in a CommonJS project, under Jest without flags and under Node.js. Skipped if the registry is
 * unreachable.
 */

import { mkdtemp, readdir, writeFile } from "node:fs/promises";
import { basename, join } from "node:path";
import { expect } from "chai";
import { build } from "esbuild";
import { before, describe, it } from "mocha";
import { run } from "../../../scripts/stage/child.ts";
import { temporaryDirectory } from "../../support/host/temporary.ts";
import { asInstalled, installPacked } from "./install-packed.ts";

/** Prints the names that each entry exports, after checking that `require` and `import` share one copy. */
const listExports = `const assert = require("node:assert/strict");
const { exports: entries } = require("balsa/package.json");
(async () => {
  const names = {};
  for (const path of Object.keys(entries).filter((path) => path !== "./package.json")) {
    const entry = "balsa" + path.slice(1);
    const imported = await import(entry);
    names[entry] = Object.keys(imported);
    // The second is what a runtime loads that knows only the condition "require".
    for (const required of [require(entry), require("./node_modules/balsa/" + entries[path].require)])
      for (const name of names[entry]) assert.equal(required[name], imported[name], entry + " " + name);
  }
  console.log(JSON.stringify(names));
})();
`;

const nodeTests = `require("reflect-metadata");
const { Test } = require("@nestjs/testing");

it.each(Object.entries(require("./names.json")))("loads %s", (entry, names) => {
  expect(Object.keys(require(entry)).sort()).toEqual(names);
});

it("starts a node for NestJS, with the classes of every entry", async () => {
  const imports = [require("balsa/nestjs").BalsaModule.forRoot({ name: "shop", temporary: true })];
  const app = await (await Test.createTestingModule({ imports }).compile()).init();
  const client = app.get(require("balsa/client").BalsaClient);
  await client.put("a", Buffer.from("1"));
  expect(await client.getText("a")).toBe("1");
  await expect(client.put("", "1")).rejects.toBeInstanceOf(require("balsa").BalsaError);
  await app.close();
});

it("leaves an instance open", async () => {
  await require("balsa").auto({ name: "shop", temporary: true });
});

it("calls a node over TLS", async () => {
  const node = await require("balsa").startNode({ secret: "balsa-secret-" + require("node:crypto").randomBytes(32).toString("hex") });
  const client = new (require("balsa/client").BalsaClient)({ endpoints: [node.httpUrl], timeoutMs: 1000 });
  await expect(client.get("a")).rejects.toThrow(/certificate/);
  client.close();
  await node.close();
});

it("runs a cluster in memory", async () => {
  const cluster = await require("balsa/testing").memoryCluster();
  expect(await cluster.client.increment("count")).toBe(1);
  const { RateLimiterBalsa } = require("balsa/rate-limiter-flexible");
  const limiter = new RateLimiterBalsa({ storeClient: cluster.client, points: 1, duration: 1 });
  await expect(limiter.consume("a", 2)).rejects.toBeInstanceOf(require("rate-limiter-flexible").RateLimiterRes);
  await cluster.close();
});
`;

const browserTest = `/** @jest-environment-options {"customExportConditions": ["browser"]} */
it("loads the client that uses fetch", () => {
  expect(require.resolve("balsa/client")).toMatch(/fetch-client/);
  expect(Object.keys(require("balsa/client")).sort()).toEqual(require("./names.json")["balsa/client"]);
});

it("shares its classes with the other entries", async () => {
  const cluster = await require("balsa/testing").memoryCluster();
  await expect(cluster.client.put("", "1")).rejects.toBeInstanceOf(require("balsa/client").BalsaError);
  await cluster.close();
});
`;

describe("a CommonJS project", function () {
  this.timeout(300_000);
  let cwd: string;
  let names: string;

  before(async function () {
    cwd = temporaryDirectory();
    const peers = [
      "@aws-sdk/client-s3",
      "@openfeature/server-sdk",
      "@opentelemetry/api",
      "express-session",
      "rate-limiter-flexible",
      "socket.io-adapter",
    ];
    const packages = [
      ...["jest-29@npm:jest@29", "jest-30@npm:jest@30"],
      // NestJS 12 is made of ES modules.
      ...["@nestjs/common@11", "@nestjs/core@11", "@nestjs/testing@11"],
      ...peers.map(asInstalled),
    ];
    await writeFile(join(cwd, "package.json"), '{"jest":{"testTimeout":60000}}');
    await writeFile(join(cwd, "list-exports.js"), listExports);
    await writeFile(join(cwd, "node.test.js"), nodeTests);
    await writeFile(join(cwd, "browser.test.js"), browserTest);
    await installPacked(this, cwd, packages);
    names = (await run(process.execPath, ["list-exports.js"], { cwd })).stdout;
    await writeFile(join(cwd, "names.json"), names);
  });

  it("gets one copy from Node.js, whether it imports or requires", () => {
    expect(JSON.parse(names)).to.have.property("balsa/nestjs").that.includes("BalsaModule");
  });

  it("gives a bundler that knows only the condition require the ES modules, and no optional package", async () => {
    const stdin = { contents: 'console.log(typeof require("balsa/client").BalsaClient);', resolveDir: cwd };
    const outfile = join(cwd, "bundled.js");
    const { metafile } = await build({
      stdin,
      outfile,
      bundle: true,
      platform: "node",
      conditions: [],
      metafile: true,
    });
    const inputs = Object.keys(metafile.inputs);
    expect(inputs.filter((path) => path.includes("/commonjs/")).map((path) => basename(path))).to.deep.equal([
      "client.cjs",
    ]);
    expect((await run(process.execPath, [outfile])).stdout).to.equal("function\n");
  });

  for (const jest of ["jest-29", "jest-30"])
    it(`loads every entry, starts nodes, and ends without a trace in ${jest}`, async () => {
      const env = { TMPDIR: await mkdtemp(join(cwd, "tmp-")) };
      const { stderr } = await run(process.execPath, [`node_modules/${jest}/bin/jest.js`, "--runInBand"], { cwd, env });
      const tests = Object.keys(JSON.parse(names)).length + 6;
      expect(stderr).to.include(`${tests} passed, ${tests} total`);
      expect((await readdir(env.TMPDIR)).filter((name) => name.startsWith("balsa"))).to.deep.equal([]);
    });
});
