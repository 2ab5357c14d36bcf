import { once } from "node:events";
import { mkdirSync, readdirSync, realpathSync, rmSync, writeFileSync } from "node:fs";
import { createServer, type ServerResponse } from "node:http";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import { expect } from "chai";
import { Child } from "../../../scripts/stage/child.ts";
import { s3ConfigOf, s3VariablesOf } from "../../../scripts/stage/s3-server.ts";
import { rankBackups } from "../../../src/auto/decide/backup-name.ts";
import { Instances } from "../../support/cluster/instances.ts";
import { skipOnWindows } from "../../support/host/platform.ts";

const urlOf = (path: string): string => JSON.stringify(new URL(`../../../src/${path}`, import.meta.url).href);

describe("the final backup of an app whose process ends", () => {
  let instances: Instances;
  let directory: string;
  let app: Child | undefined;

  beforeEach(async () => {
    instances = await Instances.create(2);
    directory = join(instances.root, "backups");
  });

  afterEach(async () => {
    app?.process.kill("SIGKILL");
    await app?.exited;
    await instances.close();
  });

  /** The app writes without a pause, prints each acknowledged number, and runs `ending` after the twentieth. */
  function runApp(destination: "directory" | "store", ending: string): Child["exited"] {
    const options = { name: "shop", peers: instances.addresses(0), expect: 1, data: instances.data(0) };
    const path = JSON.stringify(directory);
    const file = join(instances.root, "app.mjs");
    writeFileSync(
      file,
      `import { auto } from ${urlOf("index.ts")};
      import { directoryStore } from ${urlOf("auto/backups/destination.ts")};
      const backups = { ${destination}: ${destination === "store" ? `directoryStore(${path})` : path}, restore: true };
      const balsa = await auto({ ...${JSON.stringify(options)}, backups });
      setInterval(() => {}, 1000);
      for (let n = 1; await balsa.client.put("count", String(n)).catch(() => null); n++) {
        console.log(n);
        if (n === 20) setImmediate(() => { ${ending} });
      }`,
    );
    app = new Child(process.execPath, [file]);
    return app.exited;
  }

  const midClose = `void balsa.close(); setInterval(() => balsa.role === "client" && process.exit(7), 1)`;
  for (const [title, destination, ending, outcome] of [
    ["process.exit", "directory", "process.exit(7)", 7],
    ["an exit while close() saves it", "directory", midClose, 7],
    ["SIGTERM without a listener", "directory", "process.kill(process.pid)", "SIGTERM"],
    ["SIGTERM without a listener", "store", "process.kill(process.pid)", "SIGTERM"],
  ] as const) {
    it(`reaches a ${destination} on ${title}, with every acknowledged write`, async () => {
      const { stdout, stderr, code } = await runApp(destination, ending);
      expect(app?.process.signalCode ?? code, stderr).to.equal(outcome);
      expect(readdirSync(directory).join(), stderr).to.match(/final-\w+-\w+\.balsa(,|$)/);
      rmSync(instances.data(0), { recursive: true });
      const backups = { directory, restore: true };
      const { client } = await instances.start(0, { peers: instances.addresses(0), expect: 1, backups });
      expect(Number(await client.getText("count"))).to.be.at.least(Number(stdout.trim().split("\n").at(-1)));
    });
  }

  it("cannot reach a store on process.exit, which stderr says", async () => {
    const { stderr, code } = await runApp("store", "process.exit(7)");
    expect(code).to.equal(7);
    expect(stderr).to.match(/no final backup was saved .* Await close\(\)/);
  });

  /** The app runs `code` with `start`, which takes further options, and with `store`. */
  function runWith(code: string): Child["exited"] {
    const options = { name: "shop", peers: instances.addresses(0), expect: 1 };
    const file = join(instances.root, "app.mjs");
    writeFileSync(
      file,
      `import { rmSync, writeFileSync } from "node:fs";
      import { auto } from ${urlOf("index.ts")};
      import { directoryStore } from ${urlOf("auto/backups/destination.ts")};
      process.env.TMPDIR = ${JSON.stringify(instances.root)};
      const directory = ${JSON.stringify(directory)};
      const store = directoryStore(directory);
      const start = (more) => auto({ ...${JSON.stringify(options)}, backups: { directory, restore: true }, ...more });
      ${code}`,
    );
    app = new Child(process.execPath, [file]);
    return app.exited;
  }

  const finals = (): string[] => readdirSync(directory).filter((name) => /final-.*\.balsa$/.test(name));

  for (const [title, ending] of [
    ["its signal aborts", "stop.abort()"],
    ["the process exits", "setImmediate(() => process.exit(0))"],
  ]) {
    it(`comes from the files of a node that has not started when ${title}`, async () => {
      const first = await instances.start(0, { peers: instances.addresses(0), expect: 1 });
      await first.client.put("order", "paid");
      await first.close();
      const { stderr } = await runWith(`const stop = new AbortController();
        const log = ({ message }) => { console.error(message); if (message.startsWith("waiting")) ${ending}; };
        const data = ${JSON.stringify(instances.data(0))};
        await start({ data, peers: () => [], log, signal: stop.signal }).catch(() => {});`);
      expect(finals(), stderr).to.have.length(1);
      rmSync(instances.data(0), { recursive: true });
      const backups = { directory, restore: true };
      const { client } = await instances.start(0, { peers: instances.addresses(0), expect: 1, backups });
      expect(await client.getText("order")).to.equal("paid");
    });
  }

  for (const ending of ["await balsa.close()", "process.exit(0)"]) {
    it(`follows an ordinary backup, and a wait that grace shortens, on ${ending} before a successor is up`, async () => {
      const { stderr } = await runWith(`const peers = ${JSON.stringify(instances.addresses(0))};
        const log = ({ message }) => console.error(message);
        const secret = "balsa-secret-${"ab".repeat(32)}";
        const balsa = await start({ peers: () => peers, grace: "8s", secret, log });
        await balsa.client.put("order", "paid");
        peers.push(${JSON.stringify(instances.address(1))});
        ${ending};`);
      expect(stderr).to.match(
        /before the wait for a successor ends\n[^]*not removed within [34][^]*a final backup was/,
      );
      const [final, interim] = rankBackups(readdirSync(directory));
      expect(interim).to.include({ final: null, term: final?.term, generation: final?.generation });
    });
  }

  for (const [state, ending] of [
    ["replaced", "await balsa.close()"],
    ["replaced", "process.exit(0)"],
    ["deleted", "await balsa.close()"],
    ["deleted", "process.kill(process.pid); setInterval(() => {}, 1000)"],
  ]) {
    it(`reaches a relative directory after the working directory was ${state}, on ${ending}`, async function () {
      skipOnWindows(this, "way to delete a working directory");
      const cwd = join(realpathSync(instances.root), "app");
      mkdirSync(cwd);
      const { stderr } = await runWith(`const { mkdirSync } = await import("node:fs");
        const cwd = ${JSON.stringify(cwd)};
        process.chdir(cwd);
        const balsa = await start({ backups: { directory: "../backups", restore: true } });
        rmSync(cwd, { recursive: true });
        ${state === "replaced" ? "mkdirSync(cwd);" : ""}
        ${ending};`);
      expect(finals(), stderr).to.have.length(1);
      expect(stderr.match(/(?<=the process changes to )\S+/g)).to.eql([state === "replaced" ? cwd : "/"]);
    });
  }

  it("is saved without a change of the working directory if that was only renamed", async function () {
    skipOnWindows(this, "way to rename a working directory");
    const cwd = join(realpathSync(instances.root), "app");
    mkdirSync(cwd);
    const { stdout, stderr } = await runWith(`const fs = await import("node:fs");
      const cwd = ${JSON.stringify(cwd)};
      process.chdir(cwd);
      const balsa = await start();
      fs.renameSync(cwd, cwd + ".old");
      fs.mkdirSync(cwd);
      await balsa.close();
      console.log(fs.realpathSync.native("."));`);
    expect([stdout, finals().length], stderr).to.eql([`${cwd}.old\n`, 1]);
  });

  /** A keep-alive file whose count is in seconds. */
  const stoppingKeepAlive = /\.\d{10}\.alive\b/;

  for (const ending of ["await balsa.close()", "process.exit(0)"]) {
    it(`has keep-alive files beside its upload on ${ending}`, async () => {
      const uploads: ServerResponse[] = [];
      // A bucket that stays empty, and ends the upload of a final backup only when such a file follows it.
      const bucket = createServer((request, response) => {
        const { method, url = "" } = request;
        request.resume();
        if (/final-[\w-]+\.balsa(\?|$)/.test(url)) return void uploads.push(response);
        if (stoppingKeepAlive.test(url)) for (const upload of uploads.splice(0)) upload.end();
        response.end(method === "GET" ? "<ListBucketResult><IsTruncated>false</IsTruncated></ListBucketResult>" : "");
      });
      await once(bucket.listen(0, "127.0.0.1"), "listening");
      const config = s3ConfigOf(`http://127.0.0.1:${(bucket.address() as AddressInfo).port}`, "owner");
      const { stderr } = await runWith(`Object.assign(process.env, ${JSON.stringify(s3VariablesOf(config))});
        const log = ({ message }) => console.error(message);
        const balsa = await start({ backups: { directory: "s3://bucket", restore: true }, log });
        ${ending};`).finally(() => bucket.close().closeAllConnections());
      expect(stderr).to.include("a final backup was written");
    });

    it(`has keep-alive files during the wait for a successor on ${ending}`, async () => {
      const { stderr } = await runWith(`const peers = ${JSON.stringify(instances.addresses(0))};
        const { watch } = await import("node:fs");
        const balsa = await start({ peers: () => peers, grace: "14s" });
        peers.push(${JSON.stringify(instances.address(1))});
        watch(directory, (_, name) => console.error(name)).unref();
        ${ending};`);
      // The loop prunes them while it runs, and a watcher sees nothing during an exit.
      expect(stderr + readdirSync(directory).join()).to.match(stoppingKeepAlive);
    });
  }

  for (const ending of ["await balsa.close()", "process.exit(0)"]) {
    it(`leaves a temporary directory if it fails on ${ending}`, async () => {
      const { stderr } = await runWith(`const balsa = await start({ grace: "1s" });
        // The periodic backup may create the directory again.
        for (let isBlocked = false; !isBlocked; ) {
          try { rmSync(directory, { recursive: true, force: true }); writeFileSync(directory, ""); isBlocked = true; } catch {}
        }
        ${ending};`);
      const [, kept = ""] = /error: no final backup was saved .* Keep (\S+)/.exec(stderr) ?? expect.fail(stderr);
      expect(readdirSync(kept)).to.include("log");
    });
  }

  for (const [title, listener] of [
    ["without a listener", ""],
    ["with close()", `process.on("SIGTERM", () => balsa.close().then(() => process.kill(process.pid, "SIGKILL")));`],
  ]) {
    it(`outlasts a call that the stopped node fails, on SIGTERM ${title}`, async () => {
      const { stderr } = await runWith(`
        const write = async (name, ...rest) => {
          if (name.includes("final")) {
            void balsa.client.put("uncaught", "", { timeoutMs: 1 });
            // Another client's call fails later than that one would.
            await new balsa.client.constructor({ endpoints: balsa.client.endpoints.map(String) })
              .get("any", { timeoutMs: 300 }).catch(() => {});
          }
          await store.write(name, ...rest);
        };
        const balsa = await start({ backups: { store: { ...store, write }, restore: true } });
        ${listener}
        process.kill(process.pid);`);
      expect(finals(), stderr).to.have.length(1);
    });
  }
});
