/**
 * @module
 * What a World does in a process of its own, beside the node of `auto`.
 */

import { readdir, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { expect } from "chai";
import { afterEach, beforeEach, describe, it } from "mocha";
import { Child, run } from "../../../scripts/stage/child.ts";
import { InstanceDirectory } from "../../../src/auto/directory.ts";
import { temporaryDirectory } from "../../support/host/temporary.ts";
import { untilTrue } from "../../support/until.ts";

const balsa = import.meta.resolve("balsa");
const workflow = import.meta.resolve("balsa/workflow");

/** Its server starts last, and has no `PORT`. Its step never ends. */
const app = `import { subscribe } from "node:diagnostics_channel";
import { once } from "node:events";
import { createServer } from "node:http";
import { text } from "node:stream/consumers";
import { auto } from "${balsa}";
import { startWorld } from "${workflow}";

const probed = new Set();
subscribe("http.client.request.created", ({ request }) => {
  if (request.path.endsWith("/flow")) probed.add(Number(request.getHeader("host").split(":").at(-1)));
});
const world = await startWorld(auto({ name: "shop", data: "data" }), { name: "orders", ttl: "10m", drain: "0s" });
const eventData = { workflowName: "order" };
await world.events.create("a", { eventType: "run_started", specVersion: 9, eventData });
await world.queue("__wkf_workflow_order", { runId: "a", stepId: "s" }, { idempotencyKey: "s" });
const route = world.createQueueHandler("__wkf_workflow_", (_, { deliveryCount }) => {
  probed.delete(server.address().port);
  return new Promise(() => console.log("delivery", deliveryCount + ", other ports:", probed.size));
});
const server = createServer(async (request, response) => {
  const result = await route(new Request("http://app", { method: "POST", headers: request.headers, body: await text(request) }));
  response.writeHead(result.status).end(await result.text());
});
await once(server.listen(0), "listening");`;

/** It ends by itself. */
const tool = `import { createWorld } from "${workflow}";
const world = createWorld();
console.log((await world.runs.list()).data.map(({ runId }) => runId).join());
await world.close();`;

describe("a World beside auto", function () {
  this.timeout(120_000);
  const children: Child[] = [];
  let cwd = "";

  beforeEach(async () => {
    cwd = temporaryDirectory();
    await writeFile(join(cwd, "app.mjs"), app);
  });

  afterEach(async () => {
    for (const child of children) child.process.kill("SIGKILL");
    await Promise.all(children.splice(0).map(({ exited }) => exited));
  });

  /** Resolves when the app has got a delivery. */
  async function start(): Promise<Child> {
    const child = new Child(process.execPath, ["app.mjs"], { cwd, env: {} });
    children.push(child);
    const isDelivered = (): boolean => {
      expect(child.process.exitCode, String(child.output("stderr"))).to.equal(null);
      return child.output("stdout").includes("delivery");
    };
    await untilTrue("a delivery", isDelivered, 40_000);
    return child;
  }

  it("finds its server without probing the node, and counts each delivery that a restart has interrupted", async () => {
    for (const [at, signal] of (["SIGTERM", "SIGUSR2", "SIGKILL", "SIGKILL"] as const).entries()) {
      const child = await start();
      child.process.kill(signal);
      expect((await child.exited).stdout).to.equal(`delivery ${at + 1}, other ports: 0\n`);
    }
  });

  it("is found by createWorld without a client, which reads BALSA_WORKFLOW_NAME and starts no node", async () => {
    await start();
    const directory = new InstanceDirectory(join(cwd, "data"));
    const access = { BALSA_ENDPOINTS: (await directory.readOwner())?.url, BALSA_TOKEN: await directory.readToken() };
    const list = async (folder: string, variables: NodeJS.ProcessEnv): Promise<string> => {
      const env = { ...access, ...variables };
      return (await run(process.execPath, ["--input-type=module", "-e", tool], { cwd: folder, env, timeoutMs: 60_000 }))
        .stdout;
    };
    const elsewhere = temporaryDirectory();
    expect(await list(elsewhere, { BALSA_WORKFLOW_NAME: "orders" })).to.equal("a\n");
    expect(await list(elsewhere, {})).to.equal("\n");
    expect(await list(elsewhere, { BALSA_TOKEN: "wrong" }).catch(String)).to.include(
      "BALSA_SECRET_FILE or BALSA_TOKEN",
    );
    expect(await readdir(elsewhere)).to.deep.equal([]);
  });
});
