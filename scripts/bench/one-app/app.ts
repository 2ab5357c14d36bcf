/**
 * @module
 * The app of the part `one-app`. It prepares and runs one slice for each pair of requests, and prints a line when it is
 * ready.
 */

import { once } from "node:events";
import express from "express";
import type { AutoOptions } from "../../../src/index.ts";
import { type Backend, onBalsa, onRedis } from "./backend.ts";
import { loads, type RunSlice } from "./loads.ts";

export interface OneAppSettings {
  readonly port: number;
  readonly backend: { readonly balsa: AutoOptions } | { readonly redisPort: number } | { readonly sqlitePath: string };
}

export interface SliceResult {
  readonly operations: number;
  readonly seconds: number;
}

async function open(backend: OneAppSettings["backend"]): Promise<Backend> {
  if ("balsa" in backend) return await onBalsa(backend.balsa);
  if ("redisPort" in backend) return await onRedis(backend.redisPort);
  return (await import("./sqlite.ts")).onSqlite(backend.sqlitePath);
}

const settings = JSON.parse(process.env["APP_SETTINGS"] ?? "") as OneAppSettings;
const backend = await open(settings.backend);
let runSlice: RunSlice | undefined;
const app = express()
  .get("/prepare/:load/:seconds", async ({ params }, response) => {
    runSlice = await loads[Number(params.load)]?.prepare(backend, Number(params.seconds));
    response.json(1);
  })
  .get("/run", async (_, response) => {
    const startMs = performance.now();
    const operations = (await runSlice?.()) ?? Number.NaN;
    response.json({ operations, seconds: (performance.now() - startMs) / 1_000 } satisfies SliceResult);
  })
  .get("/processor-ms", (_, response) => {
    const { user, system } = process.cpuUsage();
    response.json((user + system) / 1_000);
  })
  .set("env", "development"); // The response to a failed request then includes the error.
// Connections are idle during the slices of the other apps.
const server = Object.assign(app.listen(settings.port, "127.0.0.1"), { keepAliveTimeout: 0 });
await once(server, "listening");
process.stdout.write("the app is ready\n");
