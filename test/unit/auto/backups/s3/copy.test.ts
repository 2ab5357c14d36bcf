import { Agent } from "node:https";
import { registerHooks } from "node:module";
import { setImmediate } from "node:timers/promises";
import { inspect } from "node:util";
import { S3Client, type S3ClientConfig } from "@aws-sdk/client-s3";
import { expect } from "chai";
import type { BackupStore } from "../../../../../src/auto/backups/options.ts";
import type { BucketCopy } from "../../../../../src/auto/backups/s3/copy.ts";
import { s3Backups } from "../../../../../src/auto/backups/s3/index.ts";
import { keepPortable, toPortable, unportableReason } from "../../../../../src/auto/hand-over/portable.ts";
import { fakeClocks } from "../../../../support/fake-clock.ts";
import { until, untilTrue } from "../../../../support/until.ts";

const credentials = { accessKeyId: "id", secretAccessKey: "very-secret" };

function clientWith(config: S3ClientConfig = {}): S3Client {
  return new S3Client({ region: "eu-west-1", endpoint: "http://127.0.0.1:1", credentials, ...config });
}

const storeOf = (client: S3Client): BackupStore => s3Backups(client, { bucket: "b", prefix: "p" });
const copyOf = (destination: BackupStore): BucketCopy | undefined =>
  toPortable({ destination })?.destination as BucketCopy | undefined;

describe("the copy of s3Backups for an exit", () => {
  const startClock = fakeClocks();
  let end: AbortController;
  beforeEach(() => {
    end = new AbortController();
  });
  afterEach(() => end.abort());

  it("has the client's settings and CA as plain data, which the store does not show", async () => {
    const store = storeOf(clientWith({ forcePathStyle: true, requestHandler: { httpsAgent: { ca: "private" } } }));
    void keepPortable(store, end.signal);
    const { folder, settings } = structuredClone(await until("a copy", async () => copyOf(store)));
    expect(folder).to.eql({ bucket: "b", prefix: "p/" });
    expect(settings).to.nested.include({
      region: "eu-west-1",
      forcePathStyle: true,
      "endpoint.port": 1,
      "credentials.secretAccessKey": "very-secret",
      "requestHandler.httpsAgent.ca": "private",
    });
    expect(inspect(store, { depth: null, showHidden: true })).to.not.include("very-secret");
  });

  it("is not made if the threads could not load the SDK, as in a program that has bundled it", async () => {
    const store = storeOf(clientWith());
    const hooks = registerHooks({
      resolve: (name, context, next) => next(name.replace("client-s3", "not-installed"), context),
    });
    const kept = keepPortable(store, AbortSignal.abort());
    hooks.deregister();
    await kept;
    expect(unportableReason(store)).to.include("@aws-sdk/client-s3 is not installed beside balsa");
  });

  it("follows credentials that expire, and keeps the last ones while their provider fails", async () => {
    const clock = startClock();
    let sessionToken: string | null = "first";
    let failures = 0;
    const provider = async () => {
      if (sessionToken === null) throw new Error(`failure ${++failures}`);
      return { ...credentials, sessionToken, expiration: new Date(Date.now() + 60_000) };
    };
    const store = storeOf(clientWith({ credentials: provider }));
    const copied = (): unknown => Reflect.get(copyOf(store)?.settings.credentials ?? {}, "sessionToken");
    const runUntil = async (isDone: () => boolean): Promise<unknown> => {
      for (let ms = 0; ms < 60_000 && !isDone(); ms += 100) await setImmediate(clock.tick(100));
      return copied();
    };
    void keepPortable(store, end.signal);
    expect(await runUntil(() => copied() !== undefined)).to.equal("first");
    sessionToken = null;
    expect([await runUntil(() => failures > 1), failures]).to.eql(["first", 2]);
    sessionToken = "second";
    expect(await runUntil(() => copied() !== "first")).to.equal("second");
  });

  it("does not repeat the error of a provider", async () => {
    let hasFailed = false;
    const provider = (): Promise<never> => {
      hasFailed = true;
      return Promise.reject(new Error("very-secret is invalid"));
    };
    const store = storeOf(clientWith({ credentials: provider }));
    void keepPortable(store, end.signal);
    await untilTrue("the provider has failed", () => hasFailed);
    await setImmediate();
    expect(unportableReason(store)).to.include("has not resolved its credentials").and.not.include("very-secret");
  });

  const withMiddleware = (): BackupStore => {
    const client = clientWith();
    client.middlewareStack.add((next) => next, { step: "build" });
    return storeOf(client);
  };
  const withAgent = (httpsAgent: Agent): BackupStore => storeOf(clientWith({ requestHandler: { httpsAgent } }));
  for (const [title, make, reason] of [
    ["a wrapper", () => ({ ...storeOf(clientWith()), write: async () => undefined }), "has wrapped it"],
    ["middleware", withMiddleware, "has middleware"],
    ["a proxy's agent", () => withAgent(new (class extends Agent {})()), "an agent of its own"],
    [
      "an agent's function",
      () => withAgent(new Agent({ checkServerIdentity: () => undefined })),
      "an agent of its own",
    ],
  ] as const) {
    it(`is not made if it would bypass ${title}`, async () => {
      const store: BackupStore = make();
      void keepPortable(store, end.signal);
      await untilTrue("the reason is known", () => unportableReason(store).includes(reason));
      expect(copyOf(store)).to.equal(undefined);
    });
  }
});
