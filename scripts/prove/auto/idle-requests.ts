/**
 * @module
 * `node scripts/prove/auto/idle-requests.ts [SECONDS] [writes]`: counts the requests that three idle voters with
 * continuous backups send to a bucket. With `writes`, a client writes ten times a second.
 * A proxy on loopback counts them, and passes them on to a real S3 server.
 */

import { once } from "node:events";
import { createServer, type IncomingMessage, request } from "node:http";
import type { AddressInfo } from "node:net";
import { sleep } from "../../../src/base/async/timer.ts";
import { guardRequest } from "../../../src/base/http/guard-request.ts";
import { BalsaClient } from "../../../src/client/index.ts";
import { startAutoCluster } from "../../stage/load/auto-cluster.ts";
import { type S3Server, s3ServerProblem, s3VariablesOf, startS3Server } from "../../stage/s3-server.ts";
import { Stage } from "../../stage/stage.ts";
import { formatCount, renderTable } from "../../stage/table.ts";
import { runWriter } from "./writer.ts";

/** The founding and its first backup are not counted. */
const settleMs = 20_000;
const secondsPerDay = 86_400;

function kindOf({ method = "", url = "" }: IncomingMessage): string {
  return url.includes("list-type=") ? "LIST" : method;
}

/** Resolves with the proxy's URL. It keeps the header `host`, which is signed. */
async function startProxy(stage: Stage, endpoint: string, onRequest: (kind: string) => void): Promise<string> {
  const { hostname, port } = new URL(endpoint);
  const proxy = createServer((incoming, response) => {
    onRequest(kindOf(incoming));
    const { method, url: path, headers } = incoming;
    const outgoing = guardRequest(request({ hostname, port, method, path, headers }));
    outgoing.on("response", (result) => result.pipe(response.writeHead(result.statusCode ?? 502, result.headers)));
    incoming.pipe(outgoing.on("error", () => response.destroy()));
  });
  await once(proxy.listen(0, "127.0.0.1"), "listening");
  stage.defer(() => proxy.close().closeAllConnections());
  return `http://127.0.0.1:${(proxy.address() as AddressInfo).port}`;
}

async function countRequests(stage: Stage, server: S3Server, seconds: number): Promise<readonly string[]> {
  const kinds: string[] = [];
  const endpoint = await startProxy(stage, server.config.endpoint, (kind) => kinds.push(kind));
  const { endpoints } = await startAutoCluster(stage, "idle", {
    ...s3VariablesOf({ ...server.config, endpoint }),
    BALSA_BACKUP_DIR: `s3://${server.bucket}/idle`,
  });
  await using client = new BalsaClient({ endpoints });
  const writer = { name: "w", pauseMs: 100, signal: new AbortController().signal, onAcknowledged: () => undefined };
  if (process.argv[3] === "writes") void runWriter(client, writer);
  await sleep(settleMs);
  const skipped = kinds.length;
  await sleep(seconds * 1_000);
  return kinds.slice(skipped);
}

async function main(seconds: number): Promise<void> {
  const problem = seconds > 0 ? await s3ServerProblem() : "the argument has to be a number of seconds";
  if (problem !== undefined) throw new Error(problem);
  const server = await startS3Server();
  const stage = new Stage();
  try {
    const kinds = await countRequests(stage, server, seconds);
    const rows = [...new Set(["LIST", "PUT", "DELETE", "GET", ...kinds])].map((kind) => {
      const count = kinds.filter((each) => each === kind).length;
      return [kind, String(count), formatCount(Math.round((count * secondsPerDay) / seconds))];
    });
    process.stdout.write(renderTable([["request", `in ${seconds} s`, "per day"], ...rows]));
  } finally {
    await stage.close();
    await server.close();
  }
}

await main(Number(process.argv[2] ?? 120));
