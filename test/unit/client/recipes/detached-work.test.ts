/**
 * @module
 * Shared requests run in the context in which their client was created. A caller's own watch and keep-alives keep its
 * context, without its span.
 */

import { AsyncLocalStorage } from "node:async_hooks";
import { expect } from "chai";
import { afterEach, beforeEach, describe, it } from "mocha";
import { rateLimitStore } from "../../../../src/adapters/express-rate-limit.ts";
import type { BalsaClient } from "../../../../src/client/index.ts";
import { queueStage } from "../../../support/client/queue-stage.ts";

const ignore = (): void => undefined;
const options = { onError: ignore };

type Starts = Readonly<Record<string, (client: BalsaClient) => unknown>>;

const ownStarts: Starts = {
  "GET /watch": (client) => client.watch({ prefix: "a/" }).started,
  "POST /lease/": (client) => client.lock("a"),
};

const starts: Starts = {
  "a followed map": (client) => client.follow("a/"),
  "a singleton": (client) => client.singleton("a", ignore, options),
  "a schedule": (client) => client.schedule("a", "*/5 * * * * *", ignore, options),
  "a worker": (client) => client.queue("q").work(ignore, options),
  "a registration": (client) => client.register("api", 1, options),
  "a subscriber": (client) => client.channel("a").subscribe(ignore, options),
  "a synced rate limit": (client) => {
    const store = rateLimitStore(client, { syncEvery: "1s" });
    store.init?.({ windowMs: 60_000 });
    return store.increment("a");
  },
};

describe("the context of a request", () => {
  const stage = queueStage();
  const storage = new AsyncLocalStorage<string>();
  let inherited: string[];
  let losesWatches: boolean;
  const streams = (requests: readonly string[]) => requests.filter((each) => /^\w+ \/(?:watch|channel)[? ]/.test(each));

  beforeEach(() => {
    inherited = [];
    losesWatches = false;
    stage.losesRequest = (request) => {
      if (storage.getStore() !== undefined) inherited.push(request);
      return losesWatches && request.includes(" /watch");
    };
  });

  afterEach(() => storage.disable());

  for (const [name, start] of Object.entries(starts)) {
    it(`has no stream and no later request of ${name}`, async () => {
      await storage.run("request", () => start(stage.cluster.client));
      const own = inherited.splice(0);
      await stage.cluster.advance("20s");
      expect(streams(own)).to.deep.equal([]);
      expect(inherited).to.deep.equal([]);
      expect(stage.requests.length).to.be.above(own.length);
    });
  }

  for (const [route, start] of Object.entries(ownStarts)) {
    it(`has its own ${route}`, async () => {
      await storage.run("request", () => start(stage.cluster.client));
      await stage.cluster.advance("20s");
      const requests = stage.requests.filter((each) => each.startsWith(route));
      expect(requests).not.to.have.length(0);
      expect(inherited.filter((each) => each.startsWith(route))).to.deep.equal(requests);
    });
  }

  for (const hasWatch of [true, false]) {
    it(`has the reads of finished, but not its ${hasWatch ? "watch" : "polls"}`, async () => {
      losesWatches = !hasWatch;
      const id = await stage.queue.add(7);
      const result = storage.run("request", () => stage.cluster.client.queue("q").finished(id));
      await stage.settle();
      const own = inherited.splice(0);
      await stage.cluster.advance("3s");
      expect([streams(own), inherited]).to.deep.equal([[], []]);
      expect(own).not.to.have.length(0);
      stage.work(() => 49, { keep: "1m" });
      await stage.cluster.advance("3s");
      expect(await result).to.equal(49);
    });
  }

  it("has its own message, but not one that has waited behind it", async () => {
    const channel = stage.cluster.client.channel("news");
    const release = stage.holdNextResponse("PUT");
    const first = storage.run("request", () => channel.publish("first"));
    await stage.settle();
    const second = channel.publish("second");
    release();
    await Promise.all([first, second]);
    expect(inherited.join()).to.include("first").and.not.include("second");
  });

  it("stays that of a watch's onConnection", async () => {
    const seen = await new Promise((resolve) => {
      const onConnection = (): void => resolve(storage.getStore());
      storage.run("request", () => stage.cluster.client.watch({ key: "a" }, { onConnection }));
    });
    expect(seen).to.equal("request");
  });
});
