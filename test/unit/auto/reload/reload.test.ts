import { mkdtemp, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setImmediate } from "node:timers/promises";
import { pathToFileURL } from "node:url";
import { expect } from "chai";
import { afterEach, beforeEach, describe, it } from "mocha";
import { type CheckedOptions, checkAutoOptions, type SetupWithPeers } from "../../../../src/auto/check-options.ts";
import type { AutoInstance } from "../../../../src/auto/options.ts";
import { startForReloads } from "../../../../src/auto/reload/start.ts";
import type { BalsaClient } from "../../../../src/client/balsa-client.ts";
import { type MemoryCluster, memoryCluster } from "../../../../src/testing/index.ts";
import { failureOf } from "../../../support/until.ts";
import { warningsDuring } from "../../../support/warnings.ts";

type Module = (client: BalsaClient, log: unknown[], state: object) => Promise<unknown>;
const AsyncFunction = (async () => undefined).constructor as new (...parts: string[]) => Module;

let directories = 0;

describe("auto, with modules that are evaluated again", () => {
  let cluster: MemoryCluster;
  let client: BalsaClient;
  let log: unknown[];
  let state: { finish?: () => void };

  beforeEach(async () => {
    cluster = await memoryCluster();
    directories += 1;
    log = [];
    state = {};
    ({ client } = await start());
  });

  afterEach(() => cluster.close());

  function optionsOf(options: Partial<SetupWithPeers> = {}): CheckedOptions {
    const data = `reload-${directories}`;
    return { ...checkAutoOptions({ name: "shop", peers: () => [], data, reload: true, ...options }), isAlone: true };
  }

  function start(checked = optionsOf(), env = {}): Promise<AutoInstance> {
    return startForReloads(checked, env, async () => {
      const own = cluster.connect();
      const close = async (): Promise<void> => own.close();
      return { client: own, role: "voter", close, [Symbol.asyncDispose]: close };
    });
  }

  /** Evaluates a module as Vite does. */
  async function evaluate(code: string, file = "/app/jobs.js"): Promise<unknown> {
    const result = await new AsyncFunction("client", "log", "state", `${code}\n//# sourceURL=${file}`)(
      client,
      log,
      state,
    );
    await setImmediate();
    await cluster.advance(0);
    return result;
  }

  async function published(): Promise<unknown[]> {
    await cluster.client.channel("news").publish(1);
    await cluster.advance("1s");
    return log.splice(0);
  }

  const subscribe = (text: string): string => `await client.channel("news").subscribe(() => log.push(${text}));`;

  it("returns one instance, and a new one after it has closed", async () => {
    const [first, second] = await Promise.all([start(), start()]);
    expect(second).to.equal(first);
    void first.close();
    expect((await start()).client).not.to.equal(client);
  });

  it("starts again after a failed start", async () => {
    const checked = optionsOf({ name: "other" });
    const failed = failureOf(startForReloads(checked, {}, () => Promise.reject(new Error("no disk"))));
    expect((await start(checked)).role).to.equal("voter");
    expect(await failed).to.have.property("message", "no disk");
  });

  it("warns that changed options need a restart, and rejects a wrong value", async () => {
    const warnings = await warningsDuring(() => start(optionsOf({ standbys: 1 })));
    expect(warnings.join()).to.contain("only after a restart");
    expect(() => optionsOf({ reload: "yes" as never })).to.throw("reload");
  });

  it("keeps the subscriptions of one evaluation, and replaces them with those of the next", async () => {
    const code = `${subscribe("1")} await client.get("a"); for (const n of [2, 3]) ${subscribe("n")}`;
    for (let evaluation = 0; evaluation < 3; evaluation++) {
      await evaluate(code);
      expect(await published()).to.have.members([1, 2, 3]);
    }
    await evaluate(subscribe("4"));
    expect(await published()).to.deep.equal([4]);
  });

  it("keeps the subscriptions of other modules, also through a shared function", async () => {
    await evaluate(`state.listen = async (n) => { ${subscribe("n")} };`, "/app/listen.js");
    await evaluate("await state.listen(1);", "/app/a.js");
    await evaluate("await state.listen(2);", "/app/b.js");
    await evaluate("await state.listen(3);", "/app/a.js");
    expect(await published()).to.have.members([2, 3]);
  });

  it("replaces the workers of a module that is imported under a new URL, and keeps those of its loop", async () => {
    const directory = await mkdtemp(join(tmpdir(), "balsa-reload-"));
    const file = join(directory, "jobs.mjs");
    const code = `export async function start(client, log) {
      for (const n of [1, 2]) {
        client.queue("mails").work((_, { signal }) => new Promise((resolve) => {
          log.push(n + new URL(import.meta.url).search);
          signal.addEventListener("abort", resolve);
        }));
        await new Promise((resolve) => setImmediate(resolve));
      }
    }`;
    try {
      await writeFile(file, code);
      for (const version of ["old", "new"]) {
        const jobs = (await import(`${pathToFileURL(file).href}?${version}`)) as { start: Module };
        await jobs.start(client, log, state);
      }
    } finally {
      await rm(directory, { recursive: true });
    }
    for (const mail of [1, 2, 3]) await client.queue("mails").add(mail);
    await cluster.advance("1s");
    expect(log).to.have.members(["1?new", "2?new"]);
  });

  it("keeps the subscription of each request", async () => {
    const onRequest = (await evaluate(`return async (n) => { ${subscribe("n")} };`)) as (n: number) => Promise<void>;
    for (const request of [1, 2]) {
      await onRequest(request);
      await setImmediate();
    }
    expect(await published()).to.have.members([1, 2]);
  });

  it("starts a singleton only when the replaced run has ended, and says why it waits", async () => {
    await evaluate(`client.singleton("mailer", () => new Promise((resolve) => (state.finish = resolve)));`);
    for (const edit of [1, 2]) await evaluate(`client.singleton("mailer", () => log.push(${edit}));`);
    const warnings = await warningsDuring(() => cluster.advance("1m"));
    expect(warnings).to.have.length(1);
    expect(warnings[0]).to.contain("waits for the earlier run");
    expect(log).to.deep.equal([]);
    state.finish?.();
    await cluster.advance("1s");
    expect(log).to.deep.equal([2]);
  });

  it("passes a running item to the new worker without counting the attempt", async () => {
    await client.queue("mails").add("ada");
    await evaluate(`client.queue("mails").work((_, { signal }) => new Promise((_, reject) => {
      log.push("old");
      signal.addEventListener("abort", () => reject(signal.reason));
    }), { attempts: 1 });`);
    await cluster.advance("1s");
    await evaluate(`client.queue("mails").work((to, { attempt }) => void log.push(to, attempt));`);
    await cluster.advance("1s");
    expect(log).to.deep.equal(["old", "ada", 1]);
  });

  it("keeps a replaced map current, without its listeners", async () => {
    const code = `const map = await client.follow("flags/"); map.onChange((key) => log.push(key)); return map;`;
    const first = (await evaluate(code)) as Map<string, unknown>;
    await evaluate(code);
    await evaluate(code);
    await client.put("flags/new", "true");
    await cluster.advance("1s");
    expect(first.get("new")).to.equal(true);
    expect(log).to.deep.equal(["new"]);
  });

  for (const [mode, expected] of [
    ["production", [1, 2]],
    [undefined, [1, 2]],
    ["development", [2]],
  ] as const) {
    it(`with peers and NODE_ENV=${mode}, keeps the subscriptions ${expected.join(" and ")}`, async () => {
      ({ client } = await start({ ...optionsOf({ name: "peers" }), isAlone: false }, { NODE_ENV: mode }));
      for (const edit of ["1", "2"]) await evaluate(subscribe(edit));
      expect(await published()).to.have.members(expected);
    });
  }

  it("warns once without the option, but not of a task that was stopped", async () => {
    const register = async () => (await start(optionsOf({ reload: false }))).client.singleton("mailer", () => 0);
    const early = await warningsDuring(async () => {
      void (await register()).stop();
      await register();
    });
    expect(early).to.deep.equal([]);
    const warnings = await warningsDuring(() => Promise.all([register(), register()]));
    expect(warnings).to.have.length(1);
    expect(warnings[0]).to.match(/^BalsaWarning: singleton\("mailer"\).*reload: true/);
  });
});
