/**
 * @module
 * When a lock keeps its program running.
 */

import { expect } from "chai";
import { after, before, describe, it } from "mocha";
import { codeOf } from "../../../src/base/errors/caught.ts";
import { type Cluster, startCluster } from "../../../src/index.ts";
import { runProgram, startProgram } from "../../support/client/program.ts";
import { livenessResponder, stillRuns } from "../../support/still-runs.ts";
import { until } from "../../support/until.ts";

describe("a program with a lock", function () {
  this.timeout(60_000);
  const take = (name: string): string => `const lock = await client.lock("${name}"); console.log(lock.key);`;
  let cluster: Cluster;
  let httpUrl: string;

  before(async () => {
    cluster = await startCluster({ nodes: 1 });
    httpUrl = String((await cluster.leader()).httpUrl);
  });

  after(() => cluster.close());

  async function untilWatches(count: number): Promise<void> {
    await until(`${count} open watches`, async () => {
      const metrics = await (await fetch(new URL("/metrics", httpUrl))).text();
      return metrics.includes(`\nbalsa_watchers ${count}\n`) || undefined;
    });
  }

  for (const [how, wait] of [
    ["once", "await once(lock.lost, 'abort');"],
    ["a listener", "await new Promise((resolve) => lock.lost.addEventListener('abort', resolve));"],
    ["onabort", "await new Promise((resolve) => { lock.lost.onabort = resolve; });"],
  ] as const) {
    it(`keeps running while it waits by ${how} for the lock to be lost`, async () => {
      await untilWatches(0);
      const body = `${livenessResponder} ${take(how)} ${wait} console.log(lock.lost.reason.code);`;
      const program = startProgram(httpUrl, body);
      const key = await until("its key", () => program.printed().trim() || undefined);
      // Until the watch has a connection, connecting keeps the program running.
      await untilWatches(1);
      expect(await stillRuns(program.child)).to.equal(true);
      await cluster.client.delete(key);
      expect(await program.end).to.deep.equal({ code: 0, stdout: `${key}\nruns\nLEASE_NOT_FOUND\n`, stderr: "" });
    });
  }

  it("leaves no lease behind if it ends right after a function that held the lock", async () => {
    for (const end of ["", "client.close();", "process.exit();"]) {
      const body = `console.log(await client.lock("ended", { ttl: "1h" }, ({ key }) => key)); ${end}`;
      const { code, stdout, stderr } = await runProgram(httpUrl, body);
      expect({ code, stderr }, end).to.deep.equal({ code: 0, stderr: "" });
      const id = /^balsa\/lock\/ended\/(\d+)\n$/.exec(stdout)?.[1] ?? expect.fail(stdout);
      const isRevoked = () =>
        cluster.client.leases.get(id).then(
          () => undefined,
          (cause) => codeOf(cause) === "LEASE_NOT_FOUND" || undefined,
        );
      await until(`the revocation before "${end}"`, isRevoked);
    }
  });

  it("exits although it holds the lock, and after a release although it has a listener", async () => {
    for (const [name, rest] of Object.entries({
      holding: "",
      fetching: `await (await fetch(${JSON.stringify(httpUrl)}, { signal: lock.lost })).text();`,
      released: 'lock.lost.addEventListener("abort", () => console.log("lost")); await lock.release();',
    })) {
      const { code, stdout, stderr } = await runProgram(httpUrl, `${take(name)} ${rest}`);
      expect({ code, stderr }, name).to.deep.equal({ code: 0, stderr: "" });
      expect(stdout).to.match(new RegExp(`^balsa/lock/${name}/\\d+\n$`));
    }
  });
});
