/**
 * @module
 * Runs the function with which the guide's worker forwards a job, against handlers that are slow or fail.
 */

import { once } from "node:events";
import { createServer, type Server, type ServerResponse } from "node:http";
import type { AddressInfo } from "node:net";
import { fileURLToPath } from "node:url";
import { expect } from "chai";
import { afterEach, beforeEach, describe, it } from "mocha";
import { Child } from "../../../../scripts/stage/child.ts";
import { untilTrue } from "../../../support/until.ts";
import { exampleOf, root } from "./support.ts";

/** Forwards one job on a fake clock. A line of stdin aborts the job, or lets 14 minutes pass. */
const driver = `
import FakeTimers from "@sinonjs/fake-timers";
const clock = FakeTimers.install({ toFake: ["setTimeout", "clearTimeout", "Date"] });
const job = new AbortController();
process.stdin.once("data", (line) => {
  if (String(line) === "abort\\n") return job.abort();
  clock.tick(14 * 60_000);
  console.log("waited");
});
console.log(await forward(12, job).then((result) => "result " + result, (error) => "error " + error.message));
process.stdin.destroy();`;

describe("the guide's worker for other languages", function () {
  this.timeout(60_000);
  let handler: Server;
  let worker: Child;
  let response: ServerResponse;

  beforeEach(async () => {
    handler = createServer();
    await once(handler.listen(0, "127.0.0.1"), "listening");
    const code = exampleOf("js", ".work(")
      .replaceAll(/^.*(?:BalsaClient|\.work\().*$/gm, "")
      .replace(/\b8000\b/, String((handler.address() as AddressInfo).port));
    worker = new Child(process.execPath, ["--input-type=module", "-e", code + driver], { cwd: fileURLToPath(root) });
    [, response] = (await once(handler, "request")) as [unknown, ServerResponse];
  });

  afterEach(async () => {
    worker.process.kill("SIGKILL");
    await worker.exited;
    handler.closeAllConnections();
    await once(handler.close(), "close");
  });

  async function expectOutput(pattern: RegExp): Promise<void> {
    const { code, stdout, stderr } = await worker.exited;
    expect(code, stderr).to.equal(0);
    expect(stdout).to.match(pattern);
  }

  it("waits for a handler that needs almost the worker's whole timeout", async () => {
    worker.process.stdin.write("wait\n");
    await untilTrue("the time has passed", () => worker.output("stdout").includes("waited"), 50_000);
    response.end("144");
    await expectOutput(/^waited\nresult 144\n$/);
  });

  it("fails with the handler's status", async () => {
    response.writeHead(500).end("<html>");
    await expectOutput(/^error status 500\n$/);
  });

  it("fails if the response is incomplete", async () => {
    response.writeHead(200, { "content-length": 3 }).write("14", () => response.destroy());
    await expectOutput(/^error /);
  });

  it("aborts its request with the job's signal", async () => {
    worker.process.stdin.write("abort\n");
    await once(response, "close");
    await expectOutput(/^error .*aborted/);
  });
});
