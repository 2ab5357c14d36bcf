/**
 * @module
 * Runs the examples of the guide to other languages, taken from its page, on three nodes.
 */

import { spawnSync } from "node:child_process";
import { writeFile } from "node:fs/promises";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { expect } from "chai";
import { after, before, type Context, describe, it } from "mocha";
import { Child, run } from "../../../../scripts/stage/child.ts";
import { freePortRange } from "../../../../scripts/stage/ports.ts";
import { type Cluster, startCluster } from "../../../../src/index.ts";
import { expectToPrint, shellBlocksOf } from "../../../support/docs/shell-blocks.ts";
import { skip, skipOnWindows } from "../../../support/host/platform.ts";
import { temporaryDirectory } from "../../../support/host/temporary.ts";
import { until, untilTrue } from "../../../support/until.ts";
import { exampleOf, type Fault, lockSource, needPython, PythonLock, page, ResponseProxy, root } from "./support.ts";

const hasCurl = spawnSync("curl", ["--version"]).status === 0;
/** In seconds. No lease of this length ends during a test. */
const ttl = 1_000;
const listing = /^GET \/keys/;
const renewal = /keepalive$/;

function needCurl(test: Context): void {
  skipOnWindows(test, "POSIX shell");
  if (!hasCurl) skip(test, "curl is not on the PATH");
}

function fenceOf(line: string): number {
  expect(line).to.match(/^held \d+$/);
  return Number(line.slice("held ".length));
}

describe("the guide to other languages", function () {
  this.timeout(120_000);
  let cluster: Cluster;
  let urls: [string, ...string[]];
  let cwd: string;

  before(async () => {
    cwd = temporaryDirectory();
    await writeFile(join(cwd, "balsa_lock.py"), lockSource);
    cluster = await startCluster();
    urls = cluster.nodes.map(({ httpUrl }) => httpUrl) as typeof urls;
  });

  after(async () => {
    await cluster.close();
  });

  function atThisCluster(code: string): string {
    return code.replaceAll(/127\.0\.0\.1:809([123])/g, (_, node) => new URL(urls[Number(node) - 1] ?? "").host);
  }

  /** Runs the `sh` block that contains `text`, and compares its output with the page's, or with `printed`. */
  async function runShell(text: string, printed?: string): Promise<void> {
    const block = shellBlocksOf(page).find(({ commands }) => commands.includes(text));
    if (block === undefined) throw new Error(`no sh block has ${text}`);
    const expected = { commands: atThisCluster(block.commands), output: printed ?? block.output.trimEnd() };
    await expectToPrint(expected, { cwd, env: { BALSA_ENDPOINTS: urls.join() } });
  }

  function pythonLock(name: string, ...nodes: readonly string[]): PythonLock {
    return new PythonLock(cwd, { nodes: nodes.length > 0 ? nodes : urls, name, ttl });
  }

  async function keysOf(
    name: string,
  ): Promise<{ key: string; createRevision: number; modRevision: number; lease: string }[]> {
    const query = new URLSearchParams({ prefix: `balsa/lock/${encodeURIComponent(name)}/` });
    const response = await fetch(`${urls[0]}/keys?${query}`);
    return ((await response.json()) as { items: Awaited<ReturnType<typeof keysOf>> }).items;
  }

  async function untilKeys(name: string, count: number): Promise<void> {
    await until(`${name} has ${count} keys`, async () => (await keysOf(name)).length === count || undefined, 60_000);
  }

  async function deleteKeysOf(name: string): Promise<void> {
    await cluster.client.deleteRange({ prefix: `balsa/lock/${name}/` });
  }

  async function untilLost(python: PythonLock): Promise<void> {
    await until("check raises", async () => (await python.request("check")) === "lost" || undefined, 60_000);
  }

  it("creates a key once with curl, also in a retry", async function () {
    needCurl(this);
    await runShell("/key/orders/7");
    await runShell("/key/orders/7");
  });

  it("adds a job with curl, works it in Python, and fetches its result", async function () {
    needCurl(this);
    needPython(this);
    const port = await freePortRange(1);
    const [handlerCode = "", workerCode = ""] = [exampleOf("python", "do_POST"), exampleOf("js", ".work(")].map(
      (code) => atThisCluster(code.replace(/\b8000\b/, String(port))),
    );
    const queue = cluster.client.queue<unknown>("squares");
    const untilState = (id: string, state: string): Promise<true> =>
      until(`${id} is ${state}`, async () => (await queue.get(id))?.state === state || undefined, 60_000);
    const children = [new Child("python3", ["-c", handlerCode])];
    try {
      const post = (): Promise<string> =>
        fetch(`http://127.0.0.1:${port}`, { method: "POST", body: "3" }).then((response) => response.text());
      expect(await until("the handler listens", () => post().catch(() => undefined), 60_000)).to.equal("9");
      // In the project's root, "balsa/client" is this build.
      children.push(
        new Child(process.execPath, ["--input-type=module", "-e", workerCode], { cwd: fileURLToPath(root) }),
      );
      await runShell("Idempotency-Key: c41d08");
      await untilState("order-7", "done");
      await runShell("8092/queue/squares/items");
      await queue.add("no number", { id: "broken", attempts: 1 });
      await untilState("broken", "dead");
    } finally {
      for (const child of children) child.process.kill("SIGKILL");
      await Promise.all(children.map((child) => child.exited));
    }
  });

  it("delivers the message of each run of its publisher", async function () {
    needCurl(this);
    const received: unknown[] = [];
    const subscription = await cluster.client.channel("orders").subscribe((message) => void received.push(message));
    try {
      await runShell("/channel");
      await runShell("/channel");
      await untilTrue("both messages arrive", () => received.length === 2, 60_000);
      expect(received).to.deep.equal([{ id: 7 }, { id: 7 }]);
    } finally {
      await subscription.stop();
    }
  });

  it("runs a Python program under balsa lock", async function () {
    needPython(this);
    await writeFile(join(cwd, "report.py"), 'import os; print(int(os.environ["BALSA_LOCK_FENCE"]) > 0)');
    await runShell("balsa lock", "True\n");
  });

  it("runs its program with the Python lock", async function () {
    needPython(this);
    const program = atThisCluster(exampleOf("python", "from balsa_lock"));
    const { stdout } = await run("python3", ["-c", program], { cwd, env: { PATH: process.env["PATH"] } });
    expect(stdout).to.match(/^indexing home with fence (\d+)\nindexing prices with fence \1\n$/);
  });

  for (const name of ["plain", "a/b c+d%2F?#&=é😀!'()*~._-"]) {
    it(`makes the Python lock and client.lock wait for each other: ${name}`, async function () {
      needPython(this);
      await using proxy = await ResponseProxy.listen(urls[0]);
      await using python = pythonLock(name, proxy.url);
      const first = await cluster.client.lock(name, { ttl: "10m" });
      python.send("acquire");
      await proxy.untilMore(3, listing);
      expect(python.unread).to.deep.equal([]);
      await first.release();
      const fence = fenceOf(await python.next());
      expect(fence).to.be.above(first.fence);
      expect((await keysOf(name)).map(({ createRevision }) => createRevision)).to.deep.equal([fence]);
      const attempt = await cluster.client.lock(name, { waitMs: 0 }).catch((error: unknown) => error);
      expect(attempt).to.have.property("code", "TIMEOUT");
      const last = cluster.client.lock(name, { ttl: "10m" }, (lock) => lock.fence);
      await untilKeys(name, 2);
      expect(await python.request("release")).to.equal("released");
      expect(await last).to.be.above(fence);
    });
  }

  it("never has two holders while Python and client.lock contend", async function () {
    needPython(this);
    const rounds = 4;
    const events: number[] = [];
    const work = async (fence: number): Promise<void> => {
      events.push(fence);
      await cluster.client.increment("contended");
      events.push(fence);
    };
    const inPython = async (url: string): Promise<void> => {
      await using python = pythonLock("contended", url);
      for (let round = 0; round < rounds; round++) {
        await work(fenceOf(await python.request("acquire")));
        expect(await python.request("release")).to.equal("released");
      }
    };
    const inNode = async (): Promise<void> => {
      for (let round = 0; round < rounds; round++)
        await cluster.client.lock("contended", { ttl: "10m" }, ({ fence }) => work(fence));
    };
    const gate = await cluster.client.lock("contended", { ttl: "10m" });
    const open = untilKeys("contended", 6).then(() => gate.release());
    await Promise.all([...urls.map((url) => inPython(url)), inNode(), inNode(), open]);
    expect(new Set(events).size).to.equal(5 * rounds);
    expect(events).to.deep.equal([...events].sort((one, other) => one - other));
  });

  it("finds the holder and its own key on a later page", async function () {
    needPython(this);
    await using proxy = await ResponseProxy.listen(urls[0]);
    await using python = pythonLock("paged", proxy.url);
    // These keys sort before and after every lease id.
    await cluster.client.put("balsa/lock/paged/~holder", "");
    python.send("acquire");
    await untilKeys("paged", 2);
    const waiters = Array.from({ length: 1_000 }, (_, at) => [`balsa/lock/paged/!${at}`, ""]);
    await fetch(`${urls[0]}/key`, { method: "POST", body: JSON.stringify(Object.fromEntries(waiters)) });
    await proxy.untilMore(2, /cursor=/);
    expect(python.unread).to.deep.equal([]);
    await cluster.client.delete("balsa/lock/paged/~holder");
    fenceOf(await python.next());
  });

  for (const fault of ["drop", "cut", "fail"] as const) {
    it(`acquires, renews and releases although each first response is lost: ${fault}`, async function () {
      needPython(this);
      await using proxy = await ResponseProxy.listen(urls[0]);
      await using python = pythonLock(fault, proxy.url);
      proxy.faultOf = (request) => (proxy.requests.filter((each) => each === request).length === 1 ? fault : undefined);
      const fence = fenceOf(await python.request("acquire"));
      expect((await keysOf(fault)).map(({ modRevision }) => modRevision)).to.deep.equal([fence]);
      for (let step = 0; step < 3; step++) {
        await python.request(`monotonic ${ttl / 2}`);
        await proxy.untilMore(4, renewal);
        expect(await python.request("check")).to.equal("ok");
      }
      expect(await python.request("release")).to.equal("released");
      expect(await keysOf(fault)).to.deep.equal([]);
    });
  }

  it("moves on from a node that does not respond", async function () {
    needPython(this);
    await using proxy = await ResponseProxy.listen(urls[0]);
    await using python = pythonLock("failover", proxy.url, ...urls.slice(1));
    proxy.faultOf = () => "drop";
    fenceOf(await python.request("acquire"));
    expect(proxy.requests).to.include("POST /lease");
    expect(await python.request("release")).to.equal("released");
    expect(await keysOf("failover")).to.deep.equal([]);
  });

  it("stops a holder whose key is gone, and revokes its lease", async function () {
    needPython(this);
    await using python = pythonLock("deleted");
    fenceOf(await python.request("acquire"));
    const [own] = await keysOf("deleted");
    const lease = `${urls[0]}/lease/${own?.lease}`;
    expect((await fetch(lease)).status).to.equal(200);
    await deleteKeysOf("deleted");
    await untilLost(python);
    expect((await fetch(lease)).status).to.equal(404);
  });

  it("stops a holder whose cluster is replaced", async function () {
    needPython(this);
    await using proxy = await ResponseProxy.listen(urls[0]);
    await using python = pythonLock("replaced", proxy.url);
    fenceOf(await python.request("acquire"));
    const id = (await fetch(`${urls[0]}/count`)).headers.get("balsa-cluster-id") ?? "";
    proxy.clusterId = `${id.slice(0, -1)}${id.endsWith("1") ? "2" : "1"}`;
    await untilLost(python);
    // In another cluster, the same lease id may belong to another program.
    expect(await keysOf("replaced")).to.have.lengthOf(1);
  });

  it("stops a waiter whose key is gone, although no other key is left", async function () {
    needPython(this);
    await using proxy = await ResponseProxy.listen(urls[0]);
    await using python = pythonLock("emptied", proxy.url);
    // Only the listing can then reveal the loss.
    proxy.faultOf = (request) => (renewal.test(request) ? "drop" : undefined);
    await cluster.client.put("balsa/lock/emptied/holder", "");
    python.send("acquire");
    await untilKeys("emptied", 2);
    await deleteKeysOf("emptied");
    expect(await python.next()).to.equal("lost");
  });

  for (const clock of ["monotonic", "time"]) {
    it(`stops before an unconfirmed lease can end, counted from the renewal's request: ${clock}`, async function () {
      needPython(this);
      await using proxy = await ResponseProxy.listen(urls[0]);
      await using python = pythonLock(clock, proxy.url);
      fenceOf(await python.request("acquire"));
      // One renewal takes half of the ttl, and the responses to later ones are lost.
      let renewals = 0;
      proxy.faultOf = async (request): Promise<Fault> => {
        if (!renewal.test(request)) return undefined;
        if (++renewals > 1) return "drop";
        await python.request(`${clock} ${ttl / 2}`);
        return undefined;
      };
      await untilTrue("a second renewal is sent", () => renewals > 1, 60_000);
      expect(await python.request("check")).to.equal("ok");
      await python.request(`${clock} ${ttl * 0.45}`);
      expect(await python.request("check")).to.equal("lost");
    });
  }

  it("does not hold by a listing that arrives after the lease may have ended", async function () {
    needPython(this);
    await using proxy = await ResponseProxy.listen(urls[0]);
    await using python = pythonLock("late", proxy.url);
    proxy.faultOf = async (request): Promise<Fault> => {
      if (listing.test(request)) await python.request(`monotonic ${ttl}`);
      return undefined;
    };
    python.send("acquire");
    await proxy.untilMore(1, /^DELETE/);
    expect(await python.next()).to.equal("lost");
  });

  it("stops a paused holder at its first check, once client.lock has taken over", async function () {
    needPython(this);
    await using python = new PythonLock(cwd, { nodes: urls, name: "paused", ttl: 2 });
    // On a busy host, so short a lease may be lost before the lock is held.
    await until("Python holds", async () => (await python.request("acquire")) !== "lost" || undefined, 60_000);
    python.child.process.kill("SIGSTOP");
    await using lock = await cluster.client.lock("paused", { ttl: "10m" });
    python.send("check");
    python.child.process.kill("SIGCONT");
    expect(await python.next()).to.equal("lost");
    expect((await keysOf("paused")).map(({ key }) => key)).to.deep.equal([lock.key]);
  });
});
