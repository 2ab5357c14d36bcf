/**
 * @module
 * Vite's development server reloads an app that uses the packed package. Skipped if the registry is unreachable.
 */

import { writeFile } from "node:fs/promises";
import { join } from "node:path";
import { expect } from "chai";
import { after, before, describe, it } from "mocha";
import { install, Skipped } from "../../../scripts/install/project.ts";
import { packBuild } from "../../../scripts/install/source.ts";
import { Child } from "../../../scripts/stage/child.ts";
import { temporaryDirectory } from "../../support/host/temporary.ts";
import { until } from "../../support/until.ts";

const edits = 20;

/** Loads the app for each request, as SvelteKit does. Vite evaluates only what its watcher has invalidated. */
const server = `import { createServer } from "vite";
globalThis.ran = [];
const app = {
  name: "app",
  configureServer(vite) {
    vite.middlewares.use("/app", async (request, response) => {
      const { respond } = await vite.ssrLoadModule("/jobs.js");
      response.end(JSON.stringify(await respond(request.url.slice(1))));
    });
  },
};
const vite = await createServer({ plugins: [app], logLevel: "error", server: { host: "127.0.0.1", port: 0 } });
await vite.listen();
console.log(vite.resolvedUrls.local[0]);`;

const balsaModule = (edit: number): string => `import { auto } from "balsa";
export const { client } = await auto({ name: "shop", reload: true, tokens: "off" });
export const shared = await client.follow("shared/");
export const edit = ${edit};`;

const textModule = (edit: number): string => `export const edit = ${edit};`;

const jobsModule = (edit: number): string => `import { StoreCache } from "balsa/cache";
import * as balsa from "./balsa.js";
import * as text from "./text.js";
const { client, shared } = balsa;
const version = Math.max(${edit}, balsa.edit, text.edit);
const note = (what) => void ran.push(what + " " + version);
const meetings = [];
const meet = (what) => new Promise((resolve) => {
  note(what);
  if (meetings.push(resolve) % 2 === 0) for (const each of meetings) each();
});

client.schedule("report", "* * * * * *", () => note("tick"));
client.singleton("mailer", ({ signal }) => {
  (globalThis.turns ??= new Set()).add(version);
  signal.addEventListener("abort", () => turns.delete(version));
});
client.queue("mails").work(() => meet("first worker"));
await client.get("other work");
client.queue("mails").work(() => meet("second worker"));
for (const name of ["first", "second"]) await client.channel("news").subscribe(() => note(name + " subscriber"));
await client.register("api", version);
const instances = await client.discover("api");
(await client.follow("shared/")).onChange(() => note("own map"));
shared.onChange(() => note("shared map"));
const changes = client.watch({ prefix: "shared/" });
await changes.started;
void (async () => { for await (const change of changes) note("watch"); })();
await new StoreCache({ client, prefix: "users/" }).get("ada");

export async function respond(action) {
  if (action === "trigger") {
    ran.length = 0;
    await client.channel("news").publish(1);
    await client.put("shared/key", String(version));
    for (const mail of [1, 2]) await client.queue("mails").add(mail);
  }
  const listeners = process.eventNames().reduce((sum, name) => sum + process.listenerCount(name), 0);
  const resources = process.getActiveResourcesInfo();
  const timers = resources.filter((name) => name === "Timeout").length;
  const metrics = await (await fetch(new URL("/metrics", client.endpoints[0]))).text();
  const watchers = Number(/^balsa_watchers\\S* (\\d+)/m.exec(metrics)[1]);
  const counts = { listeners, timers, handles: resources.length - timers, watchers };
  return { version, ran, turns: [...(globalThis.turns ?? [])], listed: [...instances.values()], counts };
}`;

interface Report {
  readonly version: number;
  readonly ran: readonly string[];
  readonly turns: readonly number[];
  readonly listed: readonly number[];
  readonly counts: Readonly<Record<string, number>>;
}

const handlers = [
  ...["first subscriber", "first worker", "own map", "second subscriber"],
  ...["second worker", "shared map", "tick", "watch"],
];

describe("Vite's development server", function () {
  this.timeout(300_000);
  let app: string;
  let child: Child | undefined;
  let url = "";

  before(async function () {
    app = temporaryDirectory();
    await writeFile(join(app, "package.json"), JSON.stringify({ private: true, type: "module" }));
    await packBuild(join(app, "balsa.tgz"));
    try {
      await install(["npm", "install", "--prefer-offline", "--no-audit", "--no-fund", "./balsa.tgz", "vite@8"], app);
    } catch (cause) {
      if (!(cause instanceof Skipped)) throw cause;
      process.stdout.write(`skipped: ${cause.message}\n`);
      this.skip();
    }
  });

  after(async () => {
    child?.process.kill("SIGKILL");
    await child?.exited;
  });

  async function reportWhen(what: string, isReady: (report: Report) => boolean, action = "report"): Promise<Report> {
    let last: Report | undefined;
    const read = async (): Promise<Report | undefined> => {
      last = (await (await fetch(`${url}app/${action}`)).json()) as Report;
      return isReady(last) ? last : undefined;
    };
    return await until(what, read, 30_000).catch((cause: unknown) =>
      expect.fail(`${String(cause)}\n${JSON.stringify(last)}\n${String(child?.output("both"))}`),
    );
  }

  /** Triggers every handler, and expects that only those of this version run, each once. */
  async function expectOnly(version: number): Promise<Report> {
    const isOnly = (versions: readonly number[]): boolean => versions.join() === String(version);
    await reportWhen("the new code has taken over", ({ turns, listed }) => isOnly(turns) && isOnly(listed));
    await reportWhen("the handlers are triggered", () => true, "trigger");
    const expected = handlers.map((name) => `${name} ${version}`);
    const report = await reportWhen("all have run", ({ ran }) => expected.every((line) => ran.includes(line)));
    const tick = `tick ${version}`;
    expect([...report.ran.filter((line) => line !== tick), tick]).to.have.members(expected);
    return report;
  }

  it("runs only the newest code after twenty edits, and holds no more handles", async () => {
    const modules = Object.entries({ "jobs.js": jobsModule, "text.js": textModule, "balsa.js": balsaModule });
    for (const [name, source] of modules) await writeFile(join(app, name), source(0));
    await writeFile(join(app, "server.js"), server);
    const env = { PATH: process.env["PATH"], DO_NOT_TRACK: "1" };
    const started = new Child(process.execPath, ["server.js"], { cwd: app, env });
    child = started;
    url = await until("Vite listens", () => /http:\S+\//.exec(String(started.output("stdout")))?.[0], 60_000);
    const { counts: first } = await expectOnly(0);

    for (let edit = 1; edit <= edits; edit++) {
      const [name, source] = modules[edit % modules.length] ?? expect.fail("no module");
      await writeFile(join(app, name), source(edit));
      await reportWhen(`edit ${edit} is loaded`, ({ version }) => version === edit);
    }

    await expectOnly(edits);
    const hasNotGrown = ({ counts }: Report): boolean =>
      Object.entries(first).every(([name, count]) => (counts[name] ?? Number.NaN) <= count + spareOf(name));
    await reportWhen(`the counts are back at ${JSON.stringify(first)}`, hasNotGrown);
    expect(String(started.output("stderr"))).not.to.contain("Warning");
  });
});

/** Idle connections and requests in flight vary. A leak would add one for each edit. */
function spareOf(count: string): number {
  return count === "listeners" ? 0 : 3;
}
