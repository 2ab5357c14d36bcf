/**
 * @module
 * Starts the app as three instances: on `auto` with a secret, or on a Redis server with two replicas.
 */

import { mkdirSync } from "node:fs";
import { join } from "node:path";
import { sleep } from "../../../src/base/async/timer.ts";
import { messageOf } from "../../../src/base/errors/caught.ts";
import { newSecret } from "../../../src/base/tls/secret-credentials.ts";
import { bundleApp } from "../../stage/build.ts";
import { Child, run } from "../../stage/child.ts";
import { freePortRange, freePorts } from "../../stage/ports.ts";
import { type Stage, until } from "../../stage/stage.ts";
import type { Subject } from "../measure.ts";
import type { AppSettings } from "./app.ts";
import type { App } from "./workloads.ts";

/** Its `nodes` are all its processes: the instances, and the Redis servers. */
export interface Setup extends Subject<App> {
  /** For each instance, the CPU time of its process until it listened. */
  readonly readyMs: readonly number[];
}

const copies = 3;
const startMsMax = 120_000;
const pollMs = 200;

/** The program of an instance. */
export type Program = "app.ts" | "socket-server.ts" | "queue-server.ts";

export async function findRedis(): Promise<{ readonly version: string } | { readonly problem: string }> {
  try {
    const { stdout } = await run("redis-server", ["--version"]);
    return { version: /\d+\.\d+\.\d+/.exec(stdout)?.[0] ?? "of unknown version" };
  } catch (cause) {
    const isMissing = (cause as NodeJS.ErrnoException).code === "ENOENT";
    return { problem: isMissing ? "there is no `redis-server` on the PATH" : messageOf(cause) };
  }
}

export async function startOnBalsa(stage: Stage, program: Program, durable = true): Promise<Setup> {
  stage.log("starting the app on Balsa");
  // A node also takes the port after its HTTP port.
  const first = await freePortRange(3 * copies);
  const peers = Array.from({ length: copies }, (_, at) => `127.0.0.1:${first + 3 * at}`);
  const secret = newSecret();
  const settings = peers.map((http, at) => ({
    port: first + 3 * at + 2,
    durable,
    backend: { balsa: { name: "bench", peers, http, secret, data: join(stage.directory, `balsa-${first}-${at}`) } },
  }));
  return await startInstances(stage, "Balsa", program, settings, []);
}

export async function startOnRedis(stage: Stage, program: Program): Promise<Setup> {
  stage.log("starting the app on Redis");
  const { redisPort, servers } = await startRedis(stage);
  const settings = (await freePorts(copies)).map((port) => ({ port, backend: { redisPort } }));
  return await startInstances(stage, "Redis", program, settings, servers);
}

/** Starts a server that syncs every write, and its replicas, which may not have connected yet. */
export async function startRedis(
  stage: Stage,
  replicas: number = copies - 1,
): Promise<{ redisPort: number; servers: readonly Child[] }> {
  const ports = await freePorts(1 + replicas);
  const [redisPort = 0] = ports;
  const servers: Child[] = [];
  for (const port of ports) {
    const directory = join(stage.directory, `redis-${port}`);
    mkdirSync(directory);
    const server = startProgram(stage, "redis-server", [
      ...["--bind", "127.0.0.1", "--port", String(port), "--dir", directory],
      ...["--save", "", "--appendonly", "yes", "--appendfsync", "always", "--repl-diskless-sync-delay", "0"],
      ...(port === redisPort ? [] : ["--replicaof", "127.0.0.1", String(redisPort)]),
    ]);
    await printed(server, /ready to accept connections/i);
    servers.push(server);
  }
  return { redisPort, servers };
}

/** Resolves when three servers hold the data. */
async function startInstances(
  stage: Stage,
  name: string,
  program: Program,
  settings: readonly AppSettings[],
  servers: readonly Child[],
): Promise<Setup> {
  const appPath = bundleApp(new URL(program, import.meta.url));
  const instances = settings.map((each) =>
    startProgram(stage, process.execPath, [appPath], { NODE_ENV: "production", APP_SETTINGS: JSON.stringify(each) }),
  );
  const lines = await Promise.all(instances.map((instance) => printed(instance, /ready after (\d+) ms/)));
  const ports = settings.map(({ port }) => port);
  const isComplete = await until(startMsMax, async () => {
    await sleep(pollMs);
    return (await (await fetch(`http://127.0.0.1:${ports[0]}/copies`)).text()) === String(copies) || undefined;
  });
  if (isComplete === undefined) throw new Error(`${name} lacks ${copies} copies after ${startMsMax / 1_000} s`);
  return {
    name,
    nodes: [...instances, ...servers].map(({ process: { pid = Number.NaN } }) => ({ pid })),
    client: { ports, cookies: [] },
    readyMs: lines.map(([, ms]) => Number(ms)),
  };
}

export function startProgram(
  stage: Stage,
  program: string,
  args: readonly string[],
  env: NodeJS.ProcessEnv = {},
): Child {
  const child = new Child(program, args, { ownGroup: true, env: { ...process.env, ...env } });
  stage.defer(() => child.process.kill("SIGKILL") && child.exited);
  return child;
}

/** Throws, with the program's output, if it ends or takes too long. */
export async function printed(child: Child, pattern: RegExp): Promise<RegExpExecArray> {
  const found = await until(startMsMax, async () => {
    const hasEnded = child.process.exitCode !== null || child.process.signalCode !== null;
    return hasEnded ? null : (pattern.exec(String(child.output("stdout"))) ?? undefined);
  });
  if (found) return found;
  throw new Error(`${child.process.spawnargs.join(" ")} did not start:\n${String(child.output("both")).slice(-2_000)}`);
}
