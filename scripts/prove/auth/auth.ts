/**
 * @module
 * Experiment: authentication and authorization with TLS and tokens, and enabling both on a cluster under load.
 */

import { readFileSync } from "node:fs";
import { connect } from "node:tls";
import { sleep } from "../../../src/base/async/timer.ts";
import { AuthCluster } from "../../stage/auth-cluster.ts";
import { now } from "../../stage/load/load-protocol.ts";
import { type Stage, until } from "../../stage/stage.ts";
import { formatCount, formatMs } from "../../stage/table.ts";
import type { Check, Experiment } from "../experiment.ts";
import { ClientLoad } from "./load.ts";
import { type Attempt, operationsWith, principals, tryAll } from "./operations.ts";

const programs = 8;
const callsBetween = 200;
const revokedMsMax = 1_000;

export const doors: Experiment = {
  name: "doors",
  claim:
    "With TLS and tokens, no request succeeds without permission, and a cluster is secured without a failed request.",
  does:
    "Three nodes with certificates and tokens, set up by the command line; each kind of principal tries each kind of " +
    "request at each node; a token is revoked under an open watch. Then an open cluster is secured node by node, and its " +
    `certificates are replaced, while ${programs} programs write and read.`,
  async run(stage: Stage) {
    const closed = await securedFromTheStart(stage);
    return [...closed, ...(await securedUnderLoad(stage))];
  },
};

async function securedFromTheStart(stage: Stage): Promise<readonly Check[]> {
  const cluster = await AuthCluster.create(stage, "closed");
  stage.log("three nodes with TLS; the first token");
  await cluster.startAll("required", "accepted");
  await cluster.createToken("root", principals.root);
  stage.log("tokens are required, node by node");
  for (const node of cluster.nodes) {
    await node.stop();
    await cluster.start(node, "required", "required");
  }
  for (const [name, rights] of Object.entries(principals)) if (name !== "root") await cluster.createToken(name, rights);
  const checks = [await matrix(stage, cluster), await revocation(stage, cluster)];
  for (const node of cluster.nodes) await node.stop();
  return checks;
}

/** Tries each operation as each principal on each node. */
async function matrix(stage: Stage, cluster: AuthCluster): Promise<Check> {
  const client = cluster.client(true, cluster.tokens.get("root"));
  await cluster.settle(client);
  const attempts: Attempt[] = [];
  const ca = readFileSync(cluster.ca);
  for (const [at, host] of cluster.hosts.entries()) {
    stage.log(`each principal tries each request at ${cluster.nodes[at]?.id}`);
    const { id } = await client.leases.grant(60_000);
    await client.put("b/leased", "1", { lease: id });
    await client.putAll({ "a/1": "1", "b/1": "1" });
    for (const operation of operationsWith(id)) {
      attempts.push(...(await tryAll(operation, { host, ca, tokens: cluster.tokens })));
    }
  }
  client.close();
  const wrong = attempts.filter(({ wanted, got }) => wanted !== got);
  const shown = wrong
    .slice(0, 5)
    .map(({ operation, by, wanted, got }) => `${operation.what} by ${by}: ${got}, not ${wanted}`);
  return {
    what: "requests with a wrong authorization decision",
    wanted: "0",
    measured: `${wrong.length} of ${formatCount(attempts.length)}${shown.length === 0 ? "" : ` (${shown.join("; ")})`}`,
    holds: wrong.length === 0 && attempts.length > 0,
  };
}

async function revocation(stage: Stage, cluster: AuthCluster): Promise<Check> {
  await cluster.createToken("leaving", ["--read", "a/"]);
  const client = cluster.client(true, cluster.tokens.get("leaving"));
  const watch = client.watch({ prefix: "a/" });
  await watch.started;
  stage.log("balsa token revoke, while a watch is open");
  const ended = watch.next().then(
    () => "a change",
    (cause: unknown) => ({ cause, at: now() }),
  );
  const root = cluster.client(true, cluster.tokens.get("root"));
  await cluster.balsa(["token", "revoke", "leaving"]);
  const revokedAt = now();
  const end = await Promise.race([ended, sleep(10_000).then(() => "nothing")]);
  client.close();
  root.close();
  const ms = typeof end === "string" ? Number.POSITIVE_INFINITY : Math.max(0, end.at - revokedAt);
  return {
    what: "an open watch ends after its token is revoked",
    wanted: `<= ${formatMs(revokedMsMax)}`,
    measured: typeof end === "string" ? `${end} came instead` : formatMs(ms),
    holds: ms <= revokedMsMax,
  };
}

async function securedUnderLoad(stage: Stage): Promise<readonly Check[]> {
  const cluster = await AuthCluster.create(stage, "open");
  await cluster.startAll("off", "off");
  const open = cluster.client(false);
  await cluster.settle(open);
  const load = new ClientLoad(open, programs);
  const restart = async (mode: "both" | "required", tokens: "accepted" | "required"): Promise<void> => {
    for (const node of cluster.nodes) {
      await load.more(callsBetween);
      await node.stop();
      await cluster.start(node, mode, tokens);
    }
  };
  stage.log("each port accepts TLS too, and tokens are accepted");
  await restart("both", "accepted");
  await cluster.createToken("root", principals.root);
  await cluster.createToken("program", ["--read", "a/", "--write", "a/"]);
  stage.log("the programs use both");
  const secure = cluster.client(true, cluster.tokens.get("program"));
  load.use(secure);
  await load.more(callsBetween);
  stage.log("TLS and tokens are required");
  await restart("required", "required");
  await load.more(callsBetween);
  const [calls, failed] = [load.calls, load.failures.length];
  const replaced = await replaceCertificates(stage, cluster);
  await load.more(callsBetween);
  await load.stop();
  const stillOpen = await Promise.all(cluster.hosts.map((host) => isOpen(host)));
  for (const client of [open, secure]) client.close();
  return [
    failures("while an open cluster was secured", calls, load.failures.slice(0, failed)),
    { what: "nodes that accept a plain request afterwards", wanted: "0", ...counted(stillOpen) },
    failures("while certificates were replaced", load.calls - calls, load.failures.slice(failed)),
    { what: "nodes that show their new certificate", wanted: "3", measured: String(replaced), holds: replaced === 3 },
  ];
}

function failures(when: string, calls: number, failed: readonly string[]): Check {
  const [first] = failed;
  const measured = `${failed.length} of ${formatCount(calls)}${first === undefined ? "" : ` (${first})`}`;
  return { what: `requests that failed ${when}`, wanted: "0", measured, holds: failed.length === 0 && calls > 0 };
}

function counted(open: readonly boolean[]): Pick<Check, "measured" | "holds"> {
  const count = open.filter(Boolean).length;
  return { measured: String(count), holds: count === 0 };
}

/** Whether a client without TLS and token can read from this host. */
async function isOpen(host: string): Promise<boolean> {
  const response = await fetch(`http://${host}/key/a`).catch(() => null);
  return response !== null && (response.ok || response.status === 404);
}

/** Returns how many nodes serve their new certificate. */
async function replaceCertificates(stage: Stage, cluster: AuthCluster): Promise<number> {
  stage.log("balsa cert node n1, n2, n3 --yes, while they run");
  const ca = readFileSync(cluster.ca);
  let replaced = 0;
  for (const [at, host] of cluster.hosts.entries()) {
    const before = await fingerprintAt(host, ca);
    await cluster.renew(cluster.nodes[at]?.id ?? "");
    const isNew = await until(30_000, async () => ((await fingerprintAt(host, ca)) === before ? undefined : true));
    if (isNew === true) replaced += 1;
  }
  return replaced;
}

function fingerprintAt(address: string, ca: Buffer): Promise<string> {
  const [host, port] = address.split(":");
  return new Promise((resolve, reject) => {
    const socket = connect({ host, port: Number(port), ca }, () => {
      resolve(socket.getPeerCertificate().fingerprint256);
      socket.destroy();
    });
    socket.on("error", reject);
  });
}
