/**
 * @module
 * Builds and runs docs/examples/workflows with the packed package. Skipped if the registry is unreachable.
 *
 * Only Nitro in production runs by default. `TEST_ALL_FRAMEWORKS=1` adds Next.js, and development under both.
 */

import { once } from "node:events";
import { cp, readFile, rm, writeFile } from "node:fs/promises";
import { get, type IncomingMessage } from "node:http";
import { join } from "node:path";
import { expect } from "chai";
import { afterEach, before, describe, it } from "mocha";
import { Child, run } from "../../../scripts/stage/child.ts";
import { freePortRange } from "../../../scripts/stage/ports.ts";
import { temporaryDirectory } from "../../support/host/temporary.ts";
import { until } from "../../support/until.ts";
import { installPacked } from "./install-packed.ts";

const example = join(import.meta.dirname, "../../../docs/examples/workflows");
const runsAll = process.env["TEST_ALL_FRAMEWORKS"] === "1";
const nitro = "node_modules/.bin/nitro";
const next = "node_modules/next/dist/bin/next";
const baseEnv = { PATH: process.env["PATH"], NEXT_TELEMETRY_DISABLED: "1" };

interface Framework {
  readonly name: string;
  readonly build: readonly string[];
  /** These have no `PORT`, so the World has to find the server. */
  start(port: number): { readonly args: readonly string[]; readonly env?: NodeJS.ProcessEnv };
  dev(port: number): readonly string[];
  /** After SIGTERM, in production. */
  readonly exitCode: number;
}

const frameworks: readonly Framework[] = [
  {
    name: "Nitro",
    build: [nitro, "build"],
    start: (port) => ({ args: [".output/server/index.mjs"], env: { NITRO_PORT: `${port}`, HOST: "127.0.0.1" } }),
    dev: (port) => [nitro, "dev", "--host", "127.0.0.1", "--port", `${port}`],
    exitCode: 0,
  },
  {
    name: "Next.js",
    build: [next, "build"],
    start: (port) => ({ args: [next, "start", "-H", "127.0.0.1", "-p", `${port}`] }),
    dev: (port) => [next, "dev", "-H", "127.0.0.1", "-p", `${port}`],
    exitCode: 143,
  },
];

interface Status {
  readonly status: string;
  readonly published?: string;
  readonly bill?: number;
}

interface Token {
  readonly id: string;
  readonly event: string;
  readonly data: string;
}

function call(port: number, path: string, init?: RequestInit): Promise<Response> {
  return fetch(`http://127.0.0.1:${port}${path}`, init);
}

async function post(port: number, path: string, body = ""): Promise<string> {
  return await (await call(port, path, { method: "POST", body })).text();
}

function untilStatus(port: number, id: string, wanted: string): Promise<Status> {
  const poll = async (): Promise<Status | undefined> => {
    const found = (await (await call(port, `/status?run=${id}`)).json()) as Status;
    return found.status === wanted ? found : undefined;
  };
  return until(`the run is ${wanted}`, poll, 60_000);
}

/** Reads as `EventSource` does after `earlier`, and disconnects after `count` events. */
async function tokensAt(port: number, id: string, earlier: readonly Token[] = [], count = Infinity): Promise<Token[]> {
  const last = earlier.at(-1);
  // After a disconnect, `fetch` would open a spare connection, which delays the server's stop.
  const options = { agent: false, headers: last ? { "last-event-id": last.id } : {} };
  const request = get(`http://127.0.0.1:${port}/tokens?run=${id}`, options);
  const [response] = (await once(request, "response")) as [IncomingMessage];
  let [text, tokens] = ["", [] as Token[]];
  for await (const chunk of response) {
    text += String(chunk);
    const matches = text.matchAll(/^id: (?<id>\d+)\nevent: (?<event>\w+)\ndata: (?<data>.*)\n\n/gm);
    tokens = Array.from(matches, ({ groups }) => ({ id: "", event: "", data: "", ...groups }));
    if (tokens.length >= count) break;
  }
  return [...earlier, ...tokens.slice(0, count)];
}

/** What the page shows. */
function textOf(tokens: readonly Token[]): string {
  return tokens.reduce((text, { event, data }) => (event === "reset" ? "" : text + String(JSON.parse(data))), "");
}

async function useEachFeature(first: number, second: number): Promise<void> {
  const report = "Here is a short report on outages, one token at a time. ";
  const id = await post(first, "/start", "outages");
  const tokens = await tokensAt(second, id, await tokensAt(first, id, [], 3));
  expect(tokens.map((token) => Number(token.id))).to.deep.equal(tokens.map((_, at) => at + 1));
  expect(textOf(tokens)).to.equal(report);
  expect(tokens).to.deep.equal(await tokensAt(first, id));

  const attempts = tokens.filter(({ event }) => event === "reset");
  expect(attempts, "attempts of the paid step").to.have.length(2);
  expect(await untilStatus(second, id, "running")).to.deep.equal({ status: "running", bill: 5 });
  expect(await post(second, `/approve?run=${id}`)).to.equal("approved");
  expect(await untilStatus(first, id, "completed")).to.deep.equal({ status: "completed", published: report, bill: 5 });

  const cancelled = await post(second, "/start", "rafts");
  const begun = await tokensAt(second, cancelled, [], 1);
  await post(first, `/cancel?run=${cancelled}`);
  expect(await post(second, `/approve?run=${cancelled}`)).to.equal("this run awaits no approval");
  expect(await untilStatus(second, cancelled, "cancelled")).to.deep.equal({ status: "cancelled", bill: 10 });
  // Its readers are not left waiting.
  await tokensAt(first, cancelled, begun);
}

describe("the example of workflows", function () {
  this.timeout(300_000);
  let app: string;
  const children: Child[] = [];

  before(async function () {
    app = temporaryDirectory();
    await cp(example, app, { recursive: true });
    const manifest = JSON.parse(await readFile(join(app, "package.json"), "utf8")) as { dependencies: object };
    const needed = Object.entries(manifest.dependencies).filter(([name]) => runsAll || !/^(next|react)/.test(name));
    await writeFile(
      join(app, "package.json"),
      JSON.stringify({ ...manifest, dependencies: Object.fromEntries(needed) }),
    );
    await installPacked(this, app, []);
  });

  afterEach(async () => {
    // The group, because a development server has child processes.
    for (const { process: child } of children)
      if (child.pid !== undefined && child.exitCode === null && child.signalCode === null)
        process.kill(-child.pid, "SIGKILL");
    await Promise.all(children.splice(0).map((child) => child.exited));
  });

  async function serve(args: readonly string[], port: number, env: NodeJS.ProcessEnv = {}): Promise<Child> {
    const child = new Child(process.execPath, args, { cwd: app, env: { ...baseEnv, ...env }, ownGroup: true });
    children.push(child);
    const isUp = async (): Promise<true | undefined> => {
      expect(child.process.exitCode, String(child.output("both"))).to.equal(null);
      const response = await call(port, "/").catch(() => undefined);
      return (await response?.text())?.includes("EventSource") === true || undefined;
    };
    await until("it serves the page", isUp, 120_000);
    return child;
  }

  /** Returns its exit code. */
  async function stop(child: Child): Promise<number | null> {
    child.process.kill("SIGTERM");
    const { code } = await child.exited;
    const output = String(child.output("both"));
    expect(output, output).not.to.match(/BalsaWarning|BalsaError|timed out/);
    return code;
  }

  for (const framework of runsAll ? frameworks : frameworks.slice(0, 1)) {
    it(`charges once, resumes tokens, awaits an approval and cancels, on two instances of ${framework.name}`, async () => {
      await run(process.execPath, framework.build, { cwd: app, env: baseEnv });
      const [port, data] = [await freePortRange(6), temporaryDirectory()];
      const peers = [port + 2, port + 4].map((each) => `127.0.0.1:${each}`);
      const start = (at: number): Promise<Child> => {
        const { args, env } = framework.start(port + at);
        const cluster = { BALSA_PEER: peers.slice(0, at + 1).join(), BALSA_EXPECT: "1", BALSA_TOKENS: "off" };
        return serve(args, port + at, {
          ...env,
          ...cluster,
          // The second may wait 20 s for a successor at the first one's address. Nitro allows 5 s by default.
          SERVER_SHUTDOWN_TIMEOUT: "60",
          NODE_ENV: "production",
          BALSA_DATA: join(data, `${at}`),
        });
      };
      const [old, successor] = [await start(0), await start(1)];
      await useEachFeature(port, port + 1);
      // Neither the World nor the SDK has probed a node's port.
      for (const child of [old, successor]) expect(String(child.output("both"))).not.to.match(/connection (from|to)/);

      const id = await post(port, "/start", "deploys");
      await tokensAt(port + 1, id, [], 1);
      expect(await stop(old)).to.equal(framework.exitCode);
      await post(port + 1, `/approve?run=${id}`);
      expect(await untilStatus(port + 1, id, "completed")).to.include({ bill: 15 });
      expect(await stop(successor)).to.equal(framework.exitCode);
    });

    if (!runsAll) continue;
    it(`runs alone in development under ${framework.name}, and continues a run after an edit`, async () => {
      const port = await freePortRange(1);
      const file = join(app, "workflows/steps.js");
      const source = await readFile(file, "utf8");
      try {
        await rm(join(app, ".balsa"), { recursive: true, force: true });
        const dev = await serve(framework.dev(port), port);
        await useEachFeature(port, port);
        const waiting = await post(port, "/start", "edits");
        await tokensAt(port, waiting);

        await writeFile(file, source.replace("`, text);", "`, text.toUpperCase());"));
        const isReloaded = async (): Promise<true | undefined> => {
          const id = await post(port, "/start", "edits");
          await tokensAt(port, id);
          await post(port, `/approve?run=${id}`);
          return (await untilStatus(port, id, "completed")).published?.startsWith("HERE") === true || undefined;
        };
        // A request may fail while the server reloads.
        await until("the step is reloaded", () => isReloaded().catch(() => undefined), 120_000);
        await post(port, `/approve?run=${waiting}`);
        expect((await untilStatus(port, waiting, "completed")).published).to.match(/^HERE/);

        const inspect = ["node_modules/.bin/workflow", "inspect", "runs", "--json", "--backend", "balsa/workflow"];
        expect((await run(process.execPath, inspect, { cwd: app, env: baseEnv })).stdout).to.include(waiting);
        await stop(dev);
      } finally {
        await writeFile(file, source);
      }
    });
  }
});
