/**
 * @module
 * Compares `RateLimiterBalsa` with `RateLimiterRedis`, which needs `redis-server`.
 */

import { join } from "node:path";
import { expect } from "chai";
import { Redis } from "ioredis";
import { after, before, describe, it } from "mocha";
import { RateLimiterRedis, RateLimiterRes } from "rate-limiter-flexible";
import { findRedis } from "../../../scripts/bench/redis/setups.ts";
import { Child } from "../../../scripts/stage/child.ts";
import { Random } from "../../../scripts/stage/random.ts";
import { RateLimiterBalsa } from "../../../src/adapters/rate-limiter-flexible.ts";
import { memoryCluster } from "../../../src/testing/index.ts";
import { skip } from "../../support/host/platform.ts";
import { testSeed } from "../../support/host/seed.ts";
import { temporaryDirectory } from "../../support/host/temporary.ts";
import { untilTrue } from "../../support/until.ts";

/** Redis's clock cannot be stopped. So times are compared in units of this many seconds, which outlast a test. */
const unit = 100;
const unitMs = unit * 1_000;

const variants = [
  { points: 3, duration: 2 * unit },
  { points: 3, duration: unit + 0.5, blockDuration: 3 * unit, keyPrefix: "" },
  { points: 2, duration: 0, blockDuration: unit, blockOnConsumed: 5 },
  { points: 0, duration: unit },
];

function drawCall(random: Random) {
  const key = random.pick(["a/b", "", 7, "7"]);
  const points = random.pick([undefined, 1, 1, 2, 5, 0, -1, "2", 0.5, "x"]);
  const seconds = random.pick([undefined, 0, -1, unit, 2 * unit + 0.9]);
  const options = random.pick([undefined, { customDuration: seconds }]);
  const counting = ["consume", "consume", "consume", "consume", "penalty", "reward"] as const;
  return random.pick([
    ...counting.map((method) => [method, key, points, options] as const),
    ["get", key],
    ["delete", key],
    ["set", key, points, seconds],
    ["block", key, seconds],
  ] as const);
}

function comparable(result: unknown): unknown {
  if (!(result instanceof RateLimiterRes)) return result instanceof Error ? "an error" : result;
  const { msBeforeNext } = result;
  return { ...result.toJSON(), msBeforeNext: msBeforeNext < 0 ? msBeforeNext : Math.ceil(msBeforeNext / unitMs) };
}

function outcomeOf(limiter: RateLimiterRedis, [method, ...args]: ReturnType<typeof drawCall>): Promise<unknown> {
  const call: Promise<unknown> = Reflect.apply(limiter[method].bind(limiter), undefined, args);
  return call.then(comparable, (cause: unknown) => ({ rejected: comparable(cause) }));
}

async function advanceRedis(redis: Redis): Promise<void> {
  for (const key of await redis.keys("*")) {
    const leftMs = await redis.pttl(key);
    if (leftMs >= 0) await redis.pexpire(key, leftMs - unitMs);
  }
}

describe("RateLimiterBalsa and RateLimiterRedis", () => {
  let directory: string | undefined;
  let server: Child | undefined;
  let path: string;

  before(async function () {
    const found = await findRedis();
    if ("problem" in found) skip(this, found.problem);
    directory = temporaryDirectory();
    path = join(directory, "socket");
    server = new Child("redis-server", ["--port", "0", "--unixsocket", path, "--dir", directory, "--save", ""]);
    await untilTrue("Redis is ready", () => /ready to accept connections/i.test(String(server?.output("stdout"))));
  });

  after(async () => {
    server?.process.kill("SIGKILL");
    await server?.exited;
  });

  for (const [at, options] of variants.entries())
    it(`give the same results with ${JSON.stringify(options)} and seed ${testSeed}`, async () => {
      const random = new Random(testSeed + at);
      const cluster = await memoryCluster();
      const redis = new Redis({ path, db: at });
      try {
        const balsa = new RateLimiterBalsa({ ...options, storeClient: cluster.client });
        const reference = new RateLimiterRedis({ ...options, storeClient: redis });
        for (let step = 0; step < 400; step++) {
          if (random.below(15) === 0) await Promise.all([cluster.advance(unitMs), advanceRedis(redis)]);
          const call = drawCall(random);
          const [actual, expected] = await Promise.all([outcomeOf(balsa, call), outcomeOf(reference, call)]);
          expect(actual, `step ${step}: ${JSON.stringify(call)}`).to.deep.equal(expected);
        }
      } finally {
        redis.disconnect();
        await cluster.close();
      }
    });
});
