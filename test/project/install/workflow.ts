/**
 * @module
 * `balsa/workflow` of the packed package under the real Workflow SDK: the SDK's own suites, a rolling deploy, and the
 * declarations. `.ci/run` runs this, since it needs the registry.
 */

import { existsSync } from "node:fs";
import { cp, mkdir, writeFile } from "node:fs/promises";
import { dirname, join } from "node:path";
import { expect } from "chai";
import { after, afterEach, before, describe, it } from "mocha";
import { Child, run } from "../../../scripts/stage/child.ts";
import { type Cluster, startCluster } from "../../../src/index.ts";
import { skip } from "../../support/host/platform.ts";
import { temporaryDirectory } from "../../support/host/temporary.ts";
import { untilTrue } from "../../support/until.ts";
import { asInstalled, installPacked } from "./install-packed.ts";

const root = join(import.meta.dirname, "../../..");
const worldTesting = join(root, "../shared/workflow/world-testing");

/** The oldest release that Balsa supports, and what its suites import. */
const packages = ["workflow@5.13.2", "vitest@5", "hono@4", "@hono/node-server@2", "chalk@5", "jsonlines@0.1"];

const connect = `import { BalsaClient } from "balsa/client";
const client = new BalsaClient({ endpoints: [process.env.ENDPOINT] });`;

const conformanceSuite = `import { randomUUID } from "node:crypto";
import { inBandFenceConformance } from "@workflow/world/test-support/in-band-fence-conformance.js";
import { streamsConformance } from "@workflow/world/test-support/streams-conformance.js";
import { createWorld } from "balsa/workflow";
import { afterAll } from "vitest";
${connect}

afterAll(() => client.close());
const world = () => createWorld({ client, name: "conformance" });
streamsConformance({ name: "balsa", streams: () => world().streams, secondStreams: () => world().streams });
inBandFenceConformance({
  name: "balsa",
  events: () => world().events,
  secondEvents: () => world().events,
  capabilities: () => world().capabilities,
  newRunId: () => "wrun_" + randomUUID(),
  atRunCreation: 1,
});
`;

const worldSuite = `import { createTestSuite } from "./world-testing/src/index.mts";
createTestSuite(import.meta.dirname + "/world.js");
`;

/** The suite starts a server for each test, with a directory of its own. */
const suiteWorld = `import * as balsa from "balsa/workflow";
${connect}
export const createWorld = () => balsa.createWorld({ client, name: process.env.WORKFLOW_LOCAL_DATA_DIR.slice(-12) });
`;

const oldWorkflows = `export async function older() {
  "use workflow";
}
`;

/** The SDK runs the first of the steps inside the orchestrator's delivery, and queues the others. */
const newWorkflows = `${oldWorkflows}
async function double(number) {
  "use step";
  console.log("step");
  await globalThis.gate;
  return 2 * number;
}
double.maxRetries = 0;

export async function added() {
  "use workflow";
  return await Promise.all([1, 2, 3, 4, 5, 6].map((number) => double(number)));
}
`;

/** With one delivery at a time, a process whose step waits at the gate leaves the queued steps to the other. */
const app = `import { once } from "node:events";
import { serve } from "@hono/node-server";
import { startWorld } from "balsa/workflow";
import { start } from "workflow/api";
import { getWorld } from "workflow/runtime";
${connect}

const release = process.argv[2];
const { POST } = await import("./" + release + "/.well-known/workflow/v1/flow.mjs");
const server = serve({ fetch: POST, hostname: "127.0.0.1", port: 0 });
await once(server, "listening");
const url = "http://127.0.0.1:" + server.address().port;
const starting = startWorld(client, { name: "deploy", url, concurrency: 1, onError: ({ message }) => console.log(message) });
console.log("same World", (await getWorld()) === (await starting));
globalThis.gate = once(process.stdin, "data");
if (release === "old") {
  const run = await start({ workflowId: "workflow//./workflows/all//added" }, []);
  console.log("result", String(await run.returnValue.catch(({ message }) => message)));
}
`;

const lateApp = `import { startWorld } from "balsa/workflow";
import { getWorld } from "workflow/runtime";
${connect}

await getWorld();
console.log(await startWorld(client).then(() => "started", ({ code }) => code));
client.close();
`;

const typedProgram = `import { auto } from "balsa";
import { type BalsaWorld, createWorld, startWorld } from "balsa/workflow";
import { setWorld } from "workflow/runtime";

const world: BalsaWorld = await startWorld(auto({ name: "shop" }), { keep: "30d" });
setWorld(createWorld({ name: "shop" }));
const { data } = await world.runs.list({ status: "failed" });
// @ts-expect-error The SDK's types have not become any.
data[0]?.status satisfies number;
await world.close();
`;

describe("the installed balsa/workflow", function () {
  this.timeout(600_000);
  const children: Child[] = [];
  let cluster: Cluster | undefined;
  let cwd: string;
  let env: NodeJS.ProcessEnv;

  before(async function () {
    cwd = temporaryDirectory();
    await write("package.json", '{"type":"module"}');
    await installPacked(this, cwd, [...packages, asInstalled("@types/node")]);
    cluster = await startCluster({ nodes: 1 });
    env = { ...process.env, ENDPOINT: cluster.client.endpoints[0]?.href, DO_NOT_TRACK: "1" };
    for (const name of ["PORT", "WORKFLOW_LOCAL_BASE_URL"]) delete env[name];
  });

  afterEach(async () => {
    for (const child of children) child.process.kill("SIGKILL");
    await Promise.all(children.splice(0).map(({ exited }) => exited));
  });

  after(() => cluster?.close());

  async function write(path: string, text: string): Promise<void> {
    await mkdir(dirname(join(cwd, path)), { recursive: true });
    await writeFile(join(cwd, path), text);
  }

  async function build(folder: string): Promise<void> {
    await write(`${folder}/package.json`, '{"name":"app","private":true}');
    await run(join(cwd, "node_modules/.bin/workflow"), ["build"], { cwd: join(cwd, folder), env, timeoutMs: 180_000 });
  }

  /** Returns how many tests have passed. Rejects if one has failed. */
  async function runSuite(file: string, text: string): Promise<number> {
    await write(file, text);
    const args = ["node_modules/vitest/vitest.mjs", "run", file, "--reporter=tap-flat", "--testTimeout=30000"];
    const { code, stdout, stderr } = await new Child(process.execPath, args, { cwd, env, timeoutMs: 500_000 }).finish();
    const others = stdout.split("\n").filter((line) => !line.startsWith("ok "));
    expect(code, `${others.join("\n")}${stderr}`).to.equal(0);
    return stdout.match(/^ok (?!.*# SKIP)/gm)?.length ?? 0;
  }

  it("passes the SDK's suites for streams and for the in-band fence", async () => {
    expect(await runSuite("conformance.test.js", conformanceSuite)).to.be.at.least(31);
  });

  it("passes the SDK's suite for a World", async function () {
    if (!existsSync(worldTesting)) skip(this, "../shared/workflow/world-testing is missing");
    await cp(worldTesting, join(cwd, "world-testing"), { recursive: true });
    await run("chmod", ["-R", "u+w", "world-testing"], { cwd });
    await build("world-testing");
    await write("world.js", suiteWorld);
    expect(await runSuite("world.test.js", worldSuite)).to.be.at.least(18);
  });

  it("leaves a workflow and a step that a process lacks to the next release", async () => {
    await write("app.js", app);
    await write("old/workflows/all.js", oldWorkflows);
    await write("new/workflows/all.js", newWorkflows);
    await Promise.all(["old", "new"].map(build));
    const launch = (release: string): Child => {
      children.push(new Child(process.execPath, ["app.js", release], { cwd, env }));
      return children.at(-1) ?? expect.fail();
    };
    const lines = (child: Child, start: string): string[] =>
      String(child.output("stdout"))
        .split("\n")
        .filter((line) => line.startsWith(start));
    const printed = (child: Child, start: string, count = 1): Promise<void> =>
      untilTrue(start, () => lines(child, start).length >= count, 30_000).catch(() =>
        expect.fail(`no "${start}" in: ${children.map((each) => String(each.output("both"))).join("\n---\n")}`),
      );
    const lacks = "no process has the code";

    const older = launch("old");
    await printed(older, lacks);
    const newer = launch("new");
    await printed(newer, "step");
    await printed(older, lacks, lines(older, lacks).length + 2);
    newer.process.stdin.write("open\n");
    await printed(older, "result");
    expect(lines(older, "result")).to.deep.equal(["result 2,4,6,8,10,12"]);
    expect(lines(newer, "step")).to.have.length(6);
    expect(lines(newer, "same World")).to.deep.equal(["same World true"]);
  });

  it("does not replace a World that the SDK has used", async () => {
    await write("late.js", lateApp);
    expect((await run(process.execPath, ["late.js"], { cwd, env, timeoutMs: 60_000 })).stdout).to.equal(
      "BAD_REQUEST\n",
    );
  });

  it("has declarations that compile, and agree with the SDK's", async () => {
    await write("program.ts", typedProgram);
    const flags = ["--noEmit", "--strict", "--module", "nodenext", "--target", "esnext", "--types", "node"];
    const tsc = new Child(join(root, "node_modules/.bin/tsc"), [...flags, "program.ts"], { cwd, timeoutMs: 120_000 });
    const { stdout, stderr } = await tsc.finish();
    // The declarations of the SDK's runtime have errors of their own.
    expect(stdout.replaceAll(/^node_modules\/@workflow\/core\/.*\n/gm, "") + stderr).to.equal("");
    expect(tsc.process.signalCode).to.equal(null);
  });
});
