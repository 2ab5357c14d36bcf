/**
 * @module
 * The part `one-app`: one app with its own node, beside the same app on one Redis server and on `node:sqlite`.
 */

import { join } from "node:path";
import { bundleApp } from "../../stage/build.ts";
import type { Child } from "../../stage/child.ts";
import { freePortRange, freePorts } from "../../stage/ports.ts";
import type { Stage } from "../../stage/stage.ts";
import { formatCount, median } from "../../stage/table.ts";
import { orderOf, type Timing } from "../measure.ts";
import { get } from "../redis/queues.ts";
import { findRedis, printed, startProgram, startRedis } from "../redis/setups.ts";
import { markdown, rangeOfRatios } from "../report.ts";
import { processorMsOf, settle } from "../settle.ts";
import type { OneAppSettings, SliceResult } from "./app.ts";
import { loads } from "./loads.ts";

/** Rounds before the first that counts, so that V8 has optimized the apps. */
const warmUpsMax = 2;
/** Of `--seconds`. With whole slices, the part would take over four minutes. */
const sliceShare = 0.4;
/** A preparation with less CPU time has written nothing, so no background work follows it. */
const lightPreparationMs = 20;

interface Figures {
  readonly perSecond: number;
  /** Of one operation. */
  readonly processorUs: number;
}

interface Side {
  readonly port: number;
  readonly pid: number;
  readonly serverPids: readonly number[];
  /** For each load, one for each round. */
  readonly figures: readonly Figures[][];
}

/** Returns the table, or the reason why there is none. Throws if an operation fails. */
export async function benchOneApp(stage: Stage, { rounds, seconds }: Timing): Promise<string> {
  const found = await findRedis();
  if ("problem" in found) return `Skipped, because ${found.problem}.\n`;
  stage.log("starting the apps");
  const program = bundleApp(new URL("app.ts", import.meta.url));
  const { redisPort, servers } = await startRedis(stage, 0);
  // A node also takes the port after its HTTP port.
  const peers = [`127.0.0.1:${await freePortRange(2)}`];
  const data = join(stage.directory, "balsa");
  const balsa = await startSide(stage, program, { balsa: { name: "bench", peers, expect: 1, data } });
  const redis = await startSide(stage, program, { redisPort }, servers);
  const sqlite = await startSide(stage, program, { sqlitePath: join(stage.directory, "app.sqlite") });
  for (let round = -Math.min(warmUpsMax, rounds - 1); round < rounds; round++) {
    stage.log(round < 0 ? "warming up" : `round ${round + 1} of ${rounds}`);
    for (const load of loads.keys()) {
      for (const side of orderOf([balsa, redis, sqlite], round)) {
        const figures = await measure(side, load, seconds * sliceShare);
        if (round >= 0) side.figures[load]?.push(figures);
      }
    }
  }
  const note = `Figures are medians of the rounds, and a ratio has their range. Redis ${found.version} and SQLite sync every write.`;
  return `${render(balsa, redis, sqlite)}\n${note}\n`;
}

async function startSide(
  stage: Stage,
  program: string,
  backend: OneAppSettings["backend"],
  servers: readonly Child[] = [],
): Promise<Side> {
  const [port = 0] = await freePorts(1);
  const settings = JSON.stringify({ port, backend } satisfies OneAppSettings);
  const app = startProgram(stage, process.execPath, [program], { NODE_ENV: "production", APP_SETTINGS: settings });
  await printed(app, /the app is ready/);
  const pidOf = ({ process: { pid = Number.NaN } }: Child): number => pid;
  return { port, pid: pidOf(app), serverPids: servers.map(pidOf), figures: loads.map(() => []) };
}

async function measure({ port, pid, serverPids }: Side, load: number, sliceSeconds: number): Promise<Figures> {
  // The app's own figure is finer than that of /proc, which matters for SQLite's short slices.
  const usedMs = async (): Promise<number> => (await get<number>(port, "/processor-ms")) + processorMsOf(serverPids);
  const pids = [pid, ...serverPids];
  const unpreparedMs = await usedMs();
  await get(port, `/prepare/${load}/${sliceSeconds}`);
  if ((await usedMs()) - unpreparedMs > lightPreparationMs) await settle(pids);
  const beforeMs = await usedMs();
  const { operations, seconds } = await get<SliceResult>(port, "/run");
  await settle(pids);
  return { perSecond: operations / seconds, processorUs: (((await usedMs()) - beforeMs) * 1_000) / operations };
}

function render(balsa: Side, redis: Side, sqlite: Side): string {
  const rows = loads.map(({ title, callers }, load) => {
    const valuesOf = (side: Side, figure: keyof Figures): number[] =>
      side.figures[load]?.map((each) => each[figure]) ?? [];
    const cellsOf = (figure: keyof Figures): string[] =>
      [balsa, redis, sqlite].map((side) => formatCount(median(valuesOf(side, figure))));
    const ratio = rangeOfRatios(valuesOf(balsa, "processorUs"), valuesOf(redis, "processorUs"));
    return [title, String(callers), ...cellsOf("perSecond"), ...cellsOf("processorUs"), ratio];
  });
  const head = ["", "callers", "a second", "Redis", "SQLite", "CPU time, µs", "Redis", "SQLite", "× Redis's CPU time"];
  return markdown([head, ...rows]);
}
