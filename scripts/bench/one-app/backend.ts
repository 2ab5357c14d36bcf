/**
 * @module
 * What the part `one-app` needs of a store, and that on Balsa and on Redis. Each loads only its own packages.
 */

import type { Store as LimitStore } from "express-rate-limit";
import type { Store as SessionStore } from "express-session";
import type * as limitAdapter from "../../../src/adapters/express-rate-limit.ts";
import type * as sessionAdapter from "../../../src/adapters/express-session.ts";
import type * as library from "../../../src/index.ts";
import { type Queue, queuesOnBalsa, queuesOnRedis } from "../redis/queue-backends.ts";

export interface Backend {
  /** Resolves with null or undefined for a missing key. */
  get(key: string): Promise<unknown>;
  put(key: string, value: string): Promise<unknown>;
  putAll(pairs: Readonly<Record<string, string>>): Promise<unknown>;
  readonly sessions: SessionStore;
  readonly limits: Pick<LimitStore, "init" | "increment">;
  readonly openQueue: (name: string) => Omit<Queue, "countWaiting">;
}

/** Loads an export of the package as an app does: from its bundle. */
async function load<Module>(name: string): Promise<Module> {
  return (await import(name)) as Module;
}

export async function onBalsa(options: library.AutoOptions): Promise<Backend> {
  const { auto } = await load<typeof library>("balsa");
  const { sessionStore } = await load<typeof sessionAdapter>("balsa/express-session");
  const { rateLimitStore } = await load<typeof limitAdapter>("balsa/express-rate-limit");
  const { client } = await auto(options);
  return {
    get: (key) => client.get(key),
    put: (key, value) => client.put(key, value),
    putAll: (pairs) => client.putAll(pairs),
    sessions: sessionStore(client),
    limits: rateLimitStore(client),
    openQueue: queuesOnBalsa(client),
  };
}

export async function onRedis(port: number): Promise<Backend> {
  const { createClient } = await import("redis");
  const { RedisStore: RedisSessions } = await import("connect-redis");
  const { RedisStore: RedisLimits } = await import("rate-limit-redis");
  const connection = { host: "127.0.0.1", port };
  const client = await createClient({ socket: connection }).connect();
  return {
    get: (key) => client.get(key),
    put: (key, value) => client.set(key, value),
    putAll: (pairs) => client.mSet(pairs),
    sessions: new RedisSessions({ client }),
    limits: new RedisLimits({ sendCommand: (...command: string[]) => client.sendCommand(command) }),
    openQueue: await queuesOnRedis(connection),
  };
}
