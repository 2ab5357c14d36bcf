import { expect } from "chai";
import express from "express";
import { afterEach, describe, it } from "mocha";
import { measureWorkload } from "../../../scripts/bench/measure.ts";
import { measureQueue } from "../../../scripts/bench/redis/queues.ts";
import { appWorkloads } from "../../../scripts/bench/redis/workloads.ts";
import { Apps } from "../../support/client/adapters.ts";

describe("the benchmark's load on an app", () => {
  const apps = new Apps();
  afterEach(() => apps.close());

  /** A warm-up and one slice, each with exactly one request per caller. */
  async function measure(name: string, instances: readonly express.Express[]): Promise<unknown> {
    const ports = await Promise.all(instances.map(async (app) => Number(new URL(await apps.serve(app)).port)));
    const workload = appWorkloads.find((each) => each.name === name);
    const subject = { name: "a", nodes: [], client: { ports, cookies: [] } };
    return workload && (await measureWorkload([subject], workload, { rounds: 1, seconds: 2 ** -40 }, workload.callers));
  }

  it("spreads requests over instances and keys, and ends each slice on every instance", async () => {
    const seen: string[][] = [[], [], []];
    const instances = seen.map((requests) =>
      express().use((request, response) => response.json(requests.push(request.get("api-key") ?? request.path))),
    );
    await measure("rate-limit-synced-many", instances);
    expect(seen.map((requests) => requests.filter((each) => each === "/limit/end-slice").length)).to.deep.equal([
      2, 2, 2,
    ]);
    expect(seen.map((requests) => requests.length)).to.deep.equal([34, 34, 34]);
    expect(new Set(seen.flat().filter((each) => each.startsWith("key-"))).size).to.equal(96);
  });

  it("fails if the app rejects a request", async () => {
    const rejecting = express().use((_, response) => response.status(429).json(0));
    expect(await measure("rate-limit", [rejecting]).catch(String)).to.match(/rate-limit failed on a: .* 429/);
  });

  it("repeats a slice of work with a longer queue if the workers have emptied the queue", async () => {
    const paths: string[] = [];
    const waiting = [0, 100];
    const instance = express().use(({ path }, response) => {
      paths.push(path);
      response.json(path === "/stop" ? [{ endedAt: 0, latencyMs: 1 }] : path === "/waiting/q" && waiting.shift());
    });
    const ports = [Number(new URL(await apps.serve(instance)).port)];
    const setup = { name: "a", nodes: [], client: { ports, cookies: [] } };
    const workload = { name: "q", title: "", action: "work", callers: 2, warmUp: 0 } as const;
    const [slices] = await measureQueue([setup], workload, { rounds: 1, seconds: 0.001 });
    const afterFill = ["/start/q/work/2", "/stop", "/waiting/q"];
    expect(paths).to.deep.equal(["/fill/q/4000", ...afterFill, "/fill/q/8000", ...afterFill]);
    // The operation ended before the slice.
    expect(slices?.map(({ latenciesMs }) => latenciesMs)).to.deep.equal([[]]);
  });
});
