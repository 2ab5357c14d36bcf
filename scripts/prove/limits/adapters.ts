/**
 * @module
 * One use of each adapter, through its real package where that needs no HTTP request.
 */

import "reflect-metadata";
import { promisify } from "node:util";
import { Cron, ScheduleModule } from "@nestjs/schedule";
import { Test } from "@nestjs/testing";
import { OpenFeature, ProviderEvents } from "@openfeature/server-sdk";
import session from "express-session";
import { Keyv } from "keyv";
import cron from "node-cron";
import { Server } from "socket.io";
import { StoreCache } from "../../../src/adapters/cache/index.ts";
import { rateLimitStore } from "../../../src/adapters/express-rate-limit.ts";
import { sessionStore } from "../../../src/adapters/express-session.ts";
import * as fastify from "../../../src/adapters/fastify.ts";
import { keyvStore } from "../../../src/adapters/keyv.ts";
import { runCoordinator } from "../../../src/adapters/node-cron.ts";
import { flagProvider } from "../../../src/adapters/openfeature.ts";
import { RateLimiterBalsa } from "../../../src/adapters/rate-limiter-flexible.ts";
import { createAdapter } from "../../../src/adapters/socket-io/index.ts";
import { sleep } from "../../../src/base/async/timer.ts";
import { textOf } from "../../../src/client/index.ts";
import { BalsaModule, throttlerStorage } from "../../../src/nestjs/index.ts";
import { untilTrue } from "./recipes.ts";
import { everySecond, type Subject, type SubjectContext } from "./subject.ts";

const windowMs = 60_000;

function socketIo({ client, name, onWork, claimWarnings }: SubjectContext, durable: boolean): void {
  claimWarnings(/Socket\.IO|socket\.io/);
  const [sender, receiver] = [1, 2].map(
    () => new Server({ adapter: createAdapter(client, { prefix: `${name}/`, durable }) }),
  );
  receiver?.on("step", onWork);
  setInterval(() => sender?.serverSideEmit("step"), 300);
}

export const adapters: Readonly<Record<string, Subject>> = {
  session({ client, name, repeat }) {
    const store = sessionStore(client, { prefix: `${name}/` });
    repeat(() => promisify(store.set.bind(store))("id", { cookie: new session.Cookie() }));
  },

  "exact-limit"({ client, name, repeat }) {
    const store = rateLimitStore(client, { prefix: `${name}/` });
    store.init({ windowMs });
    repeat(() => store.increment("ada"));
  },

  /** It counts alone, so its work is that its counts arrive. */
  "synced-limit"({ client, name, claimWarnings, repeat }) {
    claimWarnings(/rateLimitStore/);
    const store = rateLimitStore(client, { prefix: `${name}/`, syncEvery: "100ms" });
    store.init({ windowMs });
    const newest = async (): Promise<number> =>
      Math.max(0, ...(await client.keysPage({ prefix: `${name}/` })).items.map(({ modRevision }) => modRevision));
    repeat(async () => {
      for (const before = await newest(); (await newest()) <= before; await sleep(100)) await store.increment("ada");
    });
  },

  "fastify-session"({ client, name, repeat }) {
    const store = fastify.sessionStore(client, { prefix: `${name}/` });
    repeat(() => promisify(store.set.bind(store))("id", { cookie: {} }));
  },

  "fastify-limit"({ client, name, repeat }) {
    const store = new (fastify.rateLimitStore(client, { prefix: `${name}/` }))({ timeWindow: windowMs });
    repeat(
      () =>
        new Promise<void>((resolve, reject) =>
          store.incr("ada", (error) => (error ? reject(error) : resolve()), windowMs),
        ),
    );
  },

  "flexible-limit"({ client, name, repeat }) {
    const limiter = new RateLimiterBalsa({ storeClient: client, prefix: `${name}/`, points: 1e9, duration: 60 });
    repeat(() => limiter.consume("ada"));
  },

  throttler({ client, name, repeat }) {
    const storage = throttlerStorage(client, { prefix: `${name}/` });
    repeat((count) => storage.increment(String(count % 100), 1_000, 100, 0, "default"));
  },

  keyv({ client, name, repeat }) {
    const keyv = new Keyv({ store: keyvStore(client, { prefix: `${name}/` }), throwOnErrors: true });
    repeat((count) => keyv.set("a", count, windowMs));
  },

  cache({ client, name, repeat }) {
    const cache = new StoreCache({ client, prefix: `${name}/` });
    repeat(async (count) => {
      await client.put(`${name}/a`, String(count));
      while (textOf((await cache.get("a")) ?? new Uint8Array()) !== String(count)) await sleep(20);
    });
  },

  async openfeature({ client, name, onError, repeat }) {
    const flags = OpenFeature.getClient(name);
    let seen = 0;
    flags.addHandler(
      ProviderEvents.ConfigurationChanged,
      () => void flags.getNumberValue("a", 0).then((a) => (seen = a)),
    );
    flags.addHandler(ProviderEvents.Ready, () => void flags.getNumberValue("a", 0).then((a) => (seen = a)));
    await OpenFeature.setProviderAndWait(name, flagProvider(client, { prefix: `${name}/` })).catch(onError);
    repeat((count) => client.putJson(`${name}/a`, count).then(() => untilTrue(() => seen === count)));
  },

  "socket.io": (context) => socketIo(context, true),
  "relayed-socket.io": (context) => socketIo(context, false),

  "node-cron"({ client, name, onTick, onError, claimWarnings }) {
    claimWarnings(/node-cron may run no task/);
    const coordinator = runCoordinator(client);
    // node-cron logs what the coordinator throws.
    const shouldRun = (key: string, ttlMs: number): Promise<boolean> =>
      coordinator.shouldRun(key, ttlMs).catch((cause) => (onError(cause), false));
    cron.schedule(everySecond, ({ date }) => onTick(date), { name, distributed: true, runCoordinator: { shouldRun } });
  },

  async "nest-cron"({ client, name, onWork }) {
    class Jobs {
      run(): void {
        onWork();
      }
    }
    Cron(everySecond, { name })(Jobs.prototype, "run", Object.getOwnPropertyDescriptor(Jobs.prototype, "run") ?? {});
    const imports = [BalsaModule.forRoot({ client }), ScheduleModule.forRoot()];
    // All apps of a process share one logger.
    const warn = (text: unknown): void => process.emitWarning(String(text));
    const logger = { log: () => undefined, warn, error: warn };
    await (
      await Test.createTestingModule({ imports, providers: [Jobs] })
        .setLogger(logger)
        .compile()
    ).init();
  },
};
