/**
 * @module
 * One instance of the benchmark's Express app, on Balsa or on Redis. It loads only the packages of its backend, and
 * prints a line when it is ready.
 */

import { once } from "node:events";
import express, { type RequestHandler } from "express";
import { type Store as LimitStore, type Options, rateLimit } from "express-rate-limit";
import session from "express-session";
import type * as limitAdapter from "../../../src/adapters/express-rate-limit.ts";
import type * as sessionAdapter from "../../../src/adapters/express-session.ts";
import type * as library from "../../../src/index.ts";

export interface AppSettings {
  readonly port: number;
  /** The option of the Socket.IO adapter. */
  readonly durable?: boolean;
  readonly backend: { readonly balsa: library.AutoOptions } | { readonly redisPort: number };
}

interface Backend {
  readonly sessions: session.Store;
  readonly limits: LimitStore;
  readonly syncedLimits: LimitStore;
  /** The servers that hold the data. */
  readonly countCopies: () => Promise<number>;
}

/** Long, so that few runs include the expiry of a window's counters. */
const windowMs = 86_400_000;

/** Loads an export of the package as an app does: from its bundle. */
async function load<Module>(name: string): Promise<Module> {
  return (await import(name)) as Module;
}

async function onBalsa(options: library.AutoOptions): Promise<Backend> {
  const { auto } = await load<typeof library>("balsa");
  const { sessionStore } = await load<typeof sessionAdapter>("balsa/express-session");
  const { rateLimitStore } = await load<typeof limitAdapter>("balsa/express-rate-limit");
  const { client } = await auto(options);
  return {
    sessions: sessionStore(client),
    limits: rateLimitStore(client),
    syncedLimits: rateLimitStore(client, { prefix: "synced/", syncEvery: "100ms" }),
    countCopies: async () => (await client.members.list()).filter(({ role }) => role === "voter").length,
  };
}

async function onRedis(port: number): Promise<Backend> {
  const { createClient } = await import("redis");
  const { RedisStore: SessionStore } = await import("connect-redis");
  const { RedisStore } = await import("rate-limit-redis");
  const client = await createClient({ socket: { host: "127.0.0.1", port } }).connect();
  const limitsAt = (prefix: string): LimitStore =>
    new RedisStore({ prefix, sendCommand: (...command: string[]) => client.sendCommand(command) });
  return {
    sessions: new SessionStore({ client }),
    limits: limitsAt("exact:"),
    // rate-limit-redis always counts in Redis.
    syncedLimits: limitsAt("synced:"),
    countCopies: async () => (await client.info("replication")).split("state=online").length,
  };
}

function appOn({ sessions, limits, syncedLimits, countCopies }: Backend): express.Express {
  const cookie = { maxAge: 86_400_000 };
  const withSession = session({ store: sessions, secret: "bench", resave: false, saveUninitialized: false, cookie });
  const limitBy = (store: LimitStore): RequestHandler =>
    rateLimit({ windowMs, limit: 1e9, store, keyGenerator: (request) => request.get("api-key") ?? "" });
  const succeed: RequestHandler = (_, response) => void response.json(1);
  let slices = 0;
  return express()
    .get("/session/read", withSession, (request, response) => {
      response.status("visit" in request.session ? 200 : 401).json(1);
    })
    .get("/session/write", withSession, (request, response) => {
      Object.assign(request.session, { visit: Math.random() });
      response.json(1);
    })
    .get("/limit/exact", limitBy(limits), succeed)
    .get("/limit/synced", limitBy(syncedLimits), succeed)
    .get("/limit/end-slice", async (_, response) => {
      // A new window drops the unsent hits, whose writes would slow the next slice of the other setup.
      await syncedLimits.init?.({ windowMs: windowMs + ++slices } as Options);
      response.json(1);
    })
    .get("/copies", async (_, response) => void response.json(await countCopies()));
}

const { port, backend } = JSON.parse(process.env["APP_SETTINGS"] ?? "") as AppSettings;
const app = appOn("balsa" in backend ? await onBalsa(backend.balsa) : await onRedis(backend.redisPort));
// Connections are idle during the slices of the other setup.
const server = Object.assign(app.listen(port, "127.0.0.1"), { keepAliveTimeout: 0 });
await once(server, "listening");
const { user, system } = process.cpuUsage();
process.stdout.write(`ready after ${Math.round((user + system) / 1_000)} ms of CPU time\n`);
