/**
 * @module
 * The configurations of docs/operate/proxies.md, on the real nginx and Traefik in front of three nodes.
 */

import { expect } from "chai";
import { after, afterEach, type Context, describe, it } from "mocha";
import { BalsaClient } from "../../../src/client/balsa-client.ts";
import { BalsaClient as FetchClient } from "../../../src/client/fetch-client.ts";
import { type Cluster, startCluster } from "../../../src/index.ts";
import { skip } from "../../support/host/platform.ts";
import { untilTrue } from "../../support/until.ts";
import { warningsDuring } from "../../support/warnings.ts";
import { isInstalled, type Program, type RealProxy, startProxy } from "./real-proxy.ts";

const timeoutMs = 30_000;
const proxies: Partial<Record<Program, RealProxy>> = {};
const openClients: { close(): void }[] = [];
let shared: Cluster | undefined;

async function behind(program: Program, test: Context) {
  if (proxies[program] === undefined && !(await isInstalled(program))) skip(test, `there is no ${program} on the PATH`);
  const cluster = (shared ??= await startCluster());
  const nodes = cluster.nodes.map(({ httpUrl }) => new URL(String(httpUrl)).host);
  const proxy = (proxies[program] ??= await startProxy(program, nodes));
  const options = { endpoints: [proxy.url], timeoutMs };
  const clients = [new BalsaClient(options), new FetchClient(options)] as const;
  const direct = new BalsaClient({ endpoints: nodes, timeoutMs });
  openClients.push(...clients, direct);
  return { cluster, proxy, clients, direct };
}

describe("the documented proxies", function () {
  this.timeout(120_000);

  afterEach(() => {
    for (const client of openClients.splice(0)) client.close();
  });

  after(async () => {
    await Promise.all(Object.values(proxies).map((proxy) => proxy.close()));
    await shared?.close();
  });

  for (const program of ["nginx", "traefik"] as const) {
    it(`${program} passes each key unchanged`, async function () {
      const { clients, direct } = await behind(program, this);
      const untidy = ["/config/port", "config//port", "config/./port", "x/../config/port", "config/port/"];
      await direct.put("config/port", "another key");
      for (const client of clients) {
        for (const key of [...untidy, "config%2Fport", "a b;c?d#e\\f", "é".repeat(2048)]) {
          await client.put(key, key);
          expect([await direct.getText(key), await client.getText(key)]).to.deep.equal([key, key]);
          await client.delete(key);
          expect(await client.get(key)).to.equal(undefined);
        }
      }
      expect(await direct.getText("config/port")).to.equal("another key");
    });

    it(`${program} compresses the largest value, and streams a watch`, async function () {
      const { clients, proxy } = await behind(program, this);
      const value = "v".repeat(1024 * 1024);
      for (const client of clients) {
        const { modRevision } = await client.put("large", value);
        const item = await client.get("large");
        expect([item?.modRevision, item?.value.length]).to.deep.equal([modRevision, value.length]);
        const watch = client.watch({ key: "small" });
        await watch.started;
        const { revision } = await client.put("small", "v");
        expect((await watch.next()).value).to.include({ revision });
      }
      const response = await fetch(`${proxy.url}/key/large`, { headers: { "accept-encoding": "gzip" } });
      await response.arrayBuffer();
      expect(response.headers.get("content-encoding")).to.equal("gzip");
    });
  }

  it("a worker's rate, a lock and a watch outlast a restart of every node behind Traefik", async function () {
    const { cluster, proxy, clients, direct } = await behind("traefik", this);
    const [client] = clients;
    const lock = await client.lock("nightly", { ttl: "5m" });
    const watch = client.watch({ key: "watched" });
    await watch.started;
    const change = watch.next();
    const queue = direct.queue("mails");
    let runs = 0;
    const work = () =>
      client.queue("mails").work(
        () => {
          runs++;
        },
        { rate: { max: 3, per: "1h" } },
      );
    const workers = [work()];
    await queue.add("before");
    await untilTrue("the first item runs", () => runs === 1);

    const warnings = await warningsDuring(async () => {
      await proxy.setRoute(false);
      await Promise.all(cluster.nodes.map((node) => node.crash()));
      // A new worker has not yet seen its route work.
      workers.push(work());
      for (const name of ["watched", "nightly", "/queue/take"])
        await untilTrue(`a 404 for ${name}`, () => proxy.unroutedPaths().some((path) => path.includes(name)));
      await Promise.all(cluster.nodes.map(({ id }) => cluster.restart(id)));
      const { revision } = await direct.put("watched", "during the outage");
      for (let count = 0; count < 10; count++) await queue.add("after");
      await proxy.setRoute(true);

      expect((await change).value).to.include({ revision });
      await untilTrue("the worker continues", () => runs >= 3, timeoutMs);
      expect((await client.txn({ if: [lock.held] })).succeeded).to.equal(true);
      expect(lock.lost.aborted).to.equal(false);
      await lock.release();
      await Promise.all(workers.map((worker) => worker.stop()));
    });
    expect(runs).to.equal(3);
    // On a slow machine, the workers may report the outage itself.
    expect(warnings.join()).not.to.match(/\brate\b/);
  });
});
