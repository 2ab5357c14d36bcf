/**
 * @module
 * The main paths of an app and of the command line, each in a folder of its own below a project with the package.
 */

import { existsSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { freePortRange, freePorts } from "../../stage/ports.ts";
import { type Check, none, same } from "../experiment.ts";
import type { Ending } from "./app.ts";
import type { Program } from "./wine.ts";

export interface Folder {
  readonly path: string;
  /** Starts node.exe in this folder. */
  readonly node: (args: readonly string[], env?: NodeJS.ProcessEnv) => Program;
}

const startLine = /^start (\d+)/m;

function startApp({ node }: Folder, ending: Ending, env: NodeJS.ProcessEnv = {}, ...rest: readonly string[]): Program {
  return node(["../app.mts", ending, ...rest], env);
}

function balsa({ node }: Folder, ...args: readonly string[]): Program {
  return node(["../node_modules/balsa/dist/src/cli/main.js", ...args]);
}

/** A watcher's restart is a kill on Windows. The singleton's ttl is longer than any wait here. */
async function restarts(folder: Folder): Promise<Check[]> {
  const start = (): Program => startApp(folder, "close() at Ctrl-C");
  const works = async (app: Program): Promise<void> => {
    await app.printed(/the singleton runs/);
    await app.printed(/^tick/m);
  };
  const first = start();
  await works(first);
  const second = start();
  await second.printed(startLine);
  await first.pressCtrlC().succeeded();
  await works(second);
  await second.kill();
  const third = start();
  await works(third);
  await third.pressCtrlC().succeeded();
  const ticks = [first, second, third].flatMap(({ output }) => output.match(/^tick \d+/gm) ?? []);
  return [
    same("starts that an app counts through Ctrl-C and a kill", "3", await third.printed(startLine)),
    none("counts of its ticks that repeat", ticks.length - new Set(ticks).size),
  ];
}

/** Each run has an empty directory, so its count comes from the final backup of the previous run. */
async function finalBackups(folder: Folder): Promise<Check[]> {
  const endings: readonly Ending[] = ["close()", "process.exit()", "Ctrl-C", "close()"];
  const checks: Check[] = [];
  for (const [at, ending] of endings.entries()) {
    const app = startApp(folder, ending, { BALSA_DATA: `data${at}` }, "backups");
    const starts = await app.printed(startLine);
    if (at > 0) checks.push(same(`starts after a restore of the backup at ${endings[at - 1]}`, `${at + 1}`, starts));
    await (ending === "Ctrl-C" ? app.pressCtrlC().ended() : app.succeeded());
  }
  return checks;
}

async function threeInstances(folder: Folder): Promise<Check[]> {
  const first = await freePortRange(6);
  const peers = [0, 2, 4].map((offset) => `127.0.0.1:${first + offset}`);
  const shared = { BALSA_PEER: peers.join(), BALSA_SECRET: (await balsa(folder, "secret").succeeded()).trim() };
  const start = (at: number): Program =>
    startApp(folder, "close() at Ctrl-C", { ...shared, BALSA_HTTP: peers[at], BALSA_DATA: `data${at}` });
  const [lost, ...others] = [start(0), start(1), start(2)];
  for (const app of [lost, ...others]) await app.printed(startLine);
  await lost.kill();
  rmSync(join(folder.path, "data0"), { recursive: true });
  const successor = start(0);
  const starts = await successor.printed(startLine);
  await Promise.all([successor, ...others].map((app) => app.pressCtrlC().succeeded()));
  return [same("starts that three instances count, after a kill and a lost disk", "4", starts)];
}

async function commandLine(folder: Folder): Promise<Check[]> {
  const ports = await freePortRange(6);
  const endpoints = ["--endpoints", `127.0.0.1:${ports}`];
  const cluster = balsa(folder, "cluster", "--data", "data", "--http-port", `${ports}`, "--raft-port", `${ports + 3}`);
  await cluster.printed(/cluster ready/);
  await balsa(folder, "put", "greeting", "hello", ...endpoints).succeeded();
  const inUse = await balsa(folder, "doctor", "--data", "data/n1").printed(/a node runs/);

  writeFileSync(join(folder.path, "job.cmd"), '@"%NODE%" -p "JSON.stringify(process.argv.slice(1))" %*\r\n');
  const words = ["a b", "c&echo d", 'e"f', "g|h>i", "^"];
  const received = await balsa(folder, "lock", "nightly", ...endpoints, "--", "job", ...words).printed(/^\[.*\]/m);

  await cluster.pressCtrlC().succeeded();
  const killed = ["n1", "n2", "n3"].filter((id) => existsSync(join(folder.path, "data", id, "local-access.json")));
  await balsa(folder, "snapshot", "save", "stopped.balsa", "--data", "data/n1").succeeded();
  await balsa(folder, "snapshot", "restore", "stopped.balsa", "--id", "n4", "--data", "n4").succeeded();
  const [http = "", raft = ""] = (await freePorts(2)).map((port) => `127.0.0.1:${port}`);
  const restored = balsa(folder, "serve", "--id", "n4", "--data", "n4", "--http", http, "--raft", raft);
  await restored.printed(/^ready/m);
  const value = await balsa(folder, "get", "greeting", "--endpoints", http).succeeded();
  await restored.pressCtrlC().succeeded();
  return [
    same("balsa doctor on a directory in use", "a node runs", inUse),
    same("arguments of a batch file under balsa lock", JSON.stringify(words), received),
    none("nodes of balsa cluster that Ctrl-C does not close", killed.length),
    same("a value after snapshot save and restore", "hello", value.trim()),
  ];
}

export const paths: Readonly<Record<string, (folder: Folder) => Promise<Check[]>>> = {
  restarts,
  "final backups": finalBackups,
  "three instances": threeInstances,
  "the command line": commandLine,
};
