/**
 * @module
 * `s3Backups` with the real SDK, against a scripted server that throttles, fails and hangs.
 */

import { createHash } from "node:crypto";
import { once } from "node:events";
import { createServer, type ServerResponse } from "node:http";
import type { AddressInfo } from "node:net";
import { setImmediate } from "node:timers/promises";
import { S3Client } from "@aws-sdk/client-s3";
import { expect } from "chai";
import { afterEach, beforeEach, describe, it } from "mocha";
import { s3ConfigOf } from "../../../../../scripts/stage/s3-server.ts";
import type { BackupStore } from "../../../../../src/auto/backups/options.ts";
import { s3Backups } from "../../../../../src/auto/backups/s3/index.ts";
import { partBytes, partsMax } from "../../../../../src/auto/backups/s3/upload.ts";
import { recoveryStore } from "../../../../../src/auto/backups/watched-store.ts";
import { messageOf } from "../../../../../src/base/errors/caught.ts";
import { type FakeClock, fakeClocks } from "../../../../support/fake-clock.ts";
import { collect, streamOf } from "../../../../support/streams.ts";
import { failureOf, until, untilTrue } from "../../../../support/until.ts";
import { warningsDuring } from "../../../../support/warnings.ts";
import { backup, by } from "../files.ts";

const { signal } = new AbortController();
const fullPart = Buffer.alloc(partBytes(1));

type Handler = (response: ServerResponse) => void;

const errorXml = (code: string): string => `<Error><Code>${code}</Code><Message>Text.</Message></Error>`;
const ok =
  (body: string): Handler =>
  (response) =>
    response.writeHead(200, { etag: '"e"' }).end(body);
const fail =
  (status: number, code: string): Handler =>
  (response) =>
    response.writeHead(status).end(errorXml(code));
const hang: Handler = () => undefined;

const successes: Readonly<Record<string, Handler>> = {
  create: ok("<InitiateMultipartUploadResult><UploadId>u</UploadId></InitiateMultipartUploadResult>"),
  complete: ok("<CompleteMultipartUploadResult><ETag>e</ETag></CompleteMultipartUploadResult>"),
};

function operationOf(method: string | undefined, query: URLSearchParams): string {
  if (query.has("list-type")) return "list";
  if (query.has("uploads")) return "create";
  if (query.has("partNumber")) return `part ${query.get("partNumber")}`;
  if (query.has("uploadId")) return method === "POST" ? "complete" : "abort";
  return String(method).toLowerCase();
}

describe("s3Backups", () => {
  const useFakeClock = fakeClocks();
  /** The operations that the server has received. */
  let received: string[];
  /** The next handlers of each operation. Afterwards it succeeds. */
  let script: Record<string, Handler[]>;
  let client: S3Client;
  let store: BackupStore;

  const server = createServer((request, response) => {
    const operation = operationOf(request.method, new URL(request.url ?? "", "http://s3").searchParams);
    request.resume().on("end", () => {
      received.push(operation);
      (script[operation]?.shift() ?? successes[operation] ?? ok(""))(response);
    });
  });

  const writeTwoParts = (): Promise<void> => store.write("a", streamOf(fullPart, Buffer.of(1)), signal);
  const listingFailure = async (): Promise<string> => messageOf(await failureOf(collect(store.list(signal))));

  beforeEach(async () => {
    [received, script] = [[], {}];
    await once(server.listen(0, "127.0.0.1"), "listening");
    const config = s3ConfigOf(`http://127.0.0.1:${(server.address() as AddressInfo).port}`, "owner");
    client = new S3Client({ ...config, maxAttempts: 2 });
    store = s3Backups(client, { bucket: "b", prefix: "p" });
  });

  afterEach(async () => {
    client.destroy();
    server.closeAllConnections();
    await once(server.close(), "close");
  });

  it("sends a throttled part again", async () => {
    script = { "part 1": [fail(503, "SlowDown")] };
    await writeTwoParts();
    expect(received).to.have.members(["create", "part 1", "part 1", "part 2", "complete"]);
  });

  it("reports throttling that outlasts the client's retries", async () => {
    script = { list: [fail(503, "SlowDown"), fail(503, "SlowDown")] };
    expect(await listingFailure()).to.match(/^cannot list s3:\/\/b\/p\/: 503 SlowDown: .* maxAttempts/);
  });

  it("never takes another response for an empty or complete listing", async () => {
    const truncated = "<ListBucketResult><IsTruncated>true</IsTruncated></ListBucketResult>";
    script = { list: [ok(""), ok("<html><body>It works</body></html>"), ok(truncated)] };
    expect(await listingFailure()).to.include("not a listing");
    expect(await listingFailure()).to.include("not a listing");
    expect(await listingFailure()).to.include("the listing is incomplete");
  });

  it("continues a listing after a page without keys", async () => {
    const page = (xml: string): Handler => ok(`<ListBucketResult>${xml}</ListBucketResult>`);
    const first = page("<IsTruncated>true</IsTruncated><NextContinuationToken>t</NextContinuationToken>");
    const keys = "<Contents><Key>p/</Key></Contents><Contents><Key>p/007</Key></Contents>";
    script = { list: [first, page(`<IsTruncated>false</IsTruncated>${keys}`)] };
    expect(await collect(store.list(signal))).to.deep.equal(["007"]);
  });

  it("takes a listing without IsTruncated for complete, unless it has a token", async () => {
    const page = (xml: string): Handler => ok(`<ListBucketResult>${xml}</ListBucketResult>`);
    const key = (name: string): string => `<Contents><Key>p/${name}</Key></Contents>`;
    const first = page(`${key("a")}<NextContinuationToken>t</NextContinuationToken>`);
    script = { list: [first, page(key("b")), page("<Name>b</Name><NextContinuationToken/>"), first, first] };
    expect(await collect(store.list(signal))).to.deep.equal(["a", "b"]);
    expect(await collect(store.list(signal))).to.deep.equal([]);
    expect(await listingFailure()).to.include("the listing is incomplete");
  });

  it("names the endpoint if a listing is taken for a key, or if the host name has the bucket twice", async () => {
    script = { list: [fail(404, "NoSuchKey")], get: [fail(404, "NoSuchKey")] };
    expect(await listingFailure()).to.include("Check the endpoint");
    expect(messageOf(await failureOf(collect(store.read("a", signal))))).to.include("The file does not exist");
    client.send = () => Promise.reject(new Error("getaddrinfo ENOTFOUND b.b.s3.example"));
    expect(await listingFailure()).to.include("Check the endpoint");
  });

  it("names the checksum if a service rejects it, whatever the code", async () => {
    const unsupported =
      "<Error><Code>InvalidArgument</Code><Message>Unsupported x-amz-checksum-crc32</Message></Error>";
    const rejections: Handler[] = [
      fail(403, "SignatureDoesNotMatch"),
      fail(501, "NotImplemented"),
      fail(400, "XAmzContentSHA256Mismatch"),
      (response) => response.writeHead(400).end(unsupported),
    ];
    for (const rejection of rejections) {
      script = { put: [rejection] };
      const failure = await failureOf(store.write("a", streamOf(Buffer.of(1)), signal));
      expect(messageOf(failure)).to.include("AWS_REQUEST_CHECKSUM_CALCULATION=WHEN_REQUIRED");
    }
    script = { list: [fail(403, "SignatureDoesNotMatch")] };
    expect(await listingFailure()).to.match(/Text\. Check the client's credentials$/);
  });

  describe("the checksum that Object Lock demands", () => {
    /** Writes an empty file, a small one, and one in parts. Returns the MD5 and the CRC32 of each body, in order. */
    async function checksumsOf(mode: "WHEN_SUPPORTED" | "WHEN_REQUIRED"): Promise<unknown[][]> {
      const sent: Record<string, unknown[]> = {};
      const record: Handler = (response) => {
        const { headers } = response.req;
        sent[String(headers["content-length"])] = [headers["content-md5"], headers["x-amz-checksum-crc32"]];
        ok("")(response);
      };
      script = { put: [record, record], "part 1": [record], "part 2": [record] };
      client.destroy();
      const config = s3ConfigOf(`http://127.0.0.1:${(server.address() as AddressInfo).port}`, "owner");
      client = new S3Client({ ...config, requestChecksumCalculation: mode });
      store = s3Backups(client, { bucket: "b" });
      await store.write("a", streamOf(), signal);
      await store.write("a", streamOf(Buffer.from("ab")), signal);
      await writeTwoParts();
      return Object.values(sent);
    }

    it("is an MD5 on each body if the SDK adds none", async () => {
      const bodies = ["", Buffer.of(1), "ab", fullPart];
      const expected = bodies.map((body) => [createHash("md5").update(body).digest("base64"), undefined]);
      expect(await checksumsOf("WHEN_REQUIRED")).to.deep.equal(expected);
    });

    it("is only the SDK's by default", async () => {
      const kinds = (await checksumsOf("WHEN_SUPPORTED")).map(([md5, crc32]) => [md5, typeof crc32]);
      expect(kinds).to.deep.equal(Array.from({ length: 4 }, () => [undefined, "string"]));
    });

    it("is not called unsupported if the bucket misses it", async () => {
      const text = "Content-MD5 OR x-amz-checksum- HTTP header is required for requests with Object Lock parameters";
      const body = `<Error><Code>InvalidRequest</Code><Message>${text}</Message></Error>`;
      script = { put: [(response) => response.writeHead(400).end(body)] };
      const message = messageOf(await failureOf(store.write("a", streamOf(), signal)));
      expect(message).to.include("Object Lock needs checksums").and.not.include("WHEN_REQUIRED");
    });
  });

  it("names the permission for a denied deletion", async () => {
    script = { delete: [fail(403, "AccessDenied")] };
    const failure = await failureOf(store.delete("a", signal));
    expect(messageOf(failure)).to.match(/^cannot delete s3:\/\/b\/p\/a: 403 AccessDenied: .*s3:DeleteObject/);
  });

  it("fails and aborts an upload whose completion is a 200 with an error", async () => {
    script = { complete: [ok(errorXml("InternalError")), ok(errorXml("InternalError"))] };
    expect(messageOf(await failureOf(writeTwoParts()))).to.match(/^cannot write s3:\/\/b\/p\/a: .*InternalError/);
    expect(received.at(-1)).to.equal("abort");
  });

  it("stops reading while three parts are in flight, and closes the source when one fails", async () => {
    let second: ServerResponse | undefined;
    script = { "part 1": [hang], "part 2": [(response) => (second = response)], "part 3": [hang] };
    let [partsRead, isClosed] = [0, false];
    const endless = async function* (): AsyncGenerator<Uint8Array> {
      try {
        for (;;) {
          partsRead++;
          yield* streamOf(fullPart);
        }
      } finally {
        isClosed = true;
      }
    };
    const failure = failureOf(store.write("a", endless(), signal));
    await untilTrue("three parts", () => received.length === 4);
    fail(403, "AccessDenied")(second as ServerResponse);
    expect(messageOf(await failure)).to.include("s3:PutObject");
    await untilTrue("the source is closed", () => isClosed);
    expect(partsRead).to.equal(4);
    expect(received.slice(4)).to.deep.equal(["abort"]);
  });

  it("aborts an upload only after its parts in flight have been stored", async () => {
    useFakeClock();
    const controller = new AbortController();
    const held: ServerResponse[] = [];
    script = { "part 1": [(response) => held.push(response)], "part 2": [(response) => held.push(response)] };
    const failure = failureOf(store.write("a", streamOf(fullPart, Buffer.of(1)), controller.signal));
    await untilTrue("two parts", () => held.length === 2);
    controller.abort(new Error("stopping"));
    await store.delete("other", signal);
    expect(received.slice(3)).to.deep.equal(["delete"]);
    for (const response of held) ok("")(response);
    expect(await failure).to.equal(controller.signal.reason);
    expect(received.slice(4)).to.deep.equal(["abort"]);
  });

  it("warns if it cannot abort an upload, and rejects with the first error", async () => {
    script = { complete: [fail(400, "InvalidPart")], abort: [fail(403, "AccessDenied")] };
    const warnings = await warningsDuring(async () => {
      expect(messageOf(await failureOf(writeTwoParts()))).to.include("InvalidPart");
    });
    expect(warnings.join()).to.match(/cannot abort the upload of s3:\/\/b\/p\/a: .*s3:AbortMultipartUpload/);
  });

  it("deletes a missing file, but not in a missing bucket", async () => {
    script = { delete: [fail(404, "NoSuchKey"), fail(404, "NoSuchBucket")] };
    await store.delete("a", signal);
    expect(messageOf(await failureOf(store.delete("a", signal)))).to.include("NoSuchBucket");
  });

  for (const headers of [{}, { "x-amz-checksum-crc32": "AAAAAA==" }]) {
    it(`fails a read whose connection breaks, with ${Object.keys(headers).length} checksums`, async () => {
      script = { get: [(response) => response.writeHead(200, { ...headers, "content-length": 9 }).write("half")] };
      const chunks = store.read("a", signal)[Symbol.asyncIterator]();
      await chunks.next();
      server.closeAllConnections();
      expect(messageOf(await failureOf(chunks.next()))).to.match(/^cannot read s3:\/\/b\/p\/a: /);
    });
  }

  it("repeats a silent page of a listing, takes the first response, and aborts the other requests", async () => {
    const clock = useFakeClock();
    const page = (key: string, more = ""): Handler =>
      ok(`<ListBucketResult><Contents><Key>p/${key}</Key></Contents>${more}</ListBucketResult>`);
    const held: ServerResponse[] = [];
    const hold: Handler = (response) => void held.push(response);
    script = { list: [hold, page("a", "<NextContinuationToken>t</NextContinuationToken>"), hold, hold, hold] };
    const names = collect(store.list(signal));
    for (const [requests, silenceMs] of [
      [1, 2_000],
      [3, 2_000],
      [4, 4_000],
    ] as const) {
      await untilTrue(`${requests} requests`, () => received.length === requests);
      clock.tick(silenceMs);
    }
    await untilTrue("5 requests", () => received.length === 5);
    page("b")(held[1] ?? expect.fail());
    expect(await names).to.eql(["a", "b"]);
    await untilTrue("the end of all requests", () => held.every(({ closed }) => closed));
    expect(received).to.have.length(5);
  });

  describe("an upload without a response", () => {
    const periodic = backup(1, 20);
    let held: ServerResponse[];
    let clock: FakeClock;
    /** How many requests the store has started. The server sees them only later. */
    let sent: number;

    beforeEach(() => {
      [held, clock, sent] = [[], useFakeClock(), 0];
      script = { put: Array<Handler>(6).fill((response) => void held.push(response)) };
      const send = client.send.bind(client);
      client.send = ((...values: Parameters<typeof send>) => {
        sent += 1;
        return send(...values);
      }) as typeof send;
    });

    const heldAt = (at: number): Promise<ServerResponse> => until(`request ${at + 1}`, () => held[at]);
    const untilClosed = (at: number): Promise<void> => untilTrue("the request's end", () => held[at]?.closed === true);

    async function advance(ms: number): Promise<void> {
      clock.tick(ms);
      await setImmediate();
    }

    /** Resolves when both requests have arrived. */
    async function repeated(bytes: number, silenceMs: number, own = signal): Promise<{ failure: Promise<unknown> }> {
      const failure = failureOf(store.write(periodic, streamOf(Buffer.alloc(bytes)), own));
      await heldAt(0);
      await advance(silenceMs - 1);
      expect(sent).to.equal(1);
      await advance(1);
      await heldAt(1);
      return { failure };
    }

    for (const winner of [0, 1]) {
      it(`is repeated for a periodic backup, and ends when request ${winner + 1} succeeds`, async () => {
        const { failure } = await repeated(100, 5_000);
        ok("")(await heldAt(winner));
        expect(await failure).to.equal(undefined);
        await untilClosed(1 - winner);
      });

      it(`succeeds by request ${winner + 1} after the other has failed`, async () => {
        const { failure } = await repeated(100, 5_000);
        fail(403, "AccessDenied")(await heldAt(1 - winner));
        await untilClosed(1 - winner);
        ok("")(await heldAt(winner));
        expect(await failure).to.equal(undefined);
      });
    }

    it("finishes on a thin link, where the repeat takes a minute from the 10 minutes that it needs", async () => {
      const { failure } = await repeated(fullPart.length, 40_000);
      await advance(60_000);
      await untilClosed(1);
      await advance(559_999);
      ok("")(await heldAt(0));
      expect([await failure, sent]).to.eql([undefined, 2]);
    });

    /** Uploads a file in `ms`, by the first request, and returns the number of requests. Resets `held` and `sent`. */
    async function uploaded(bytes: number, ms: number, name = periodic): Promise<number> {
      const written = store.write(name, streamOf(Buffer.alloc(bytes)), signal);
      await heldAt(0);
      await advance(ms);
      await heldAt(sent - 1);
      ok("")(await heldAt(0));
      await written;
      const requests = sent;
      [held, sent] = [[], 0];
      return requests;
    }

    async function expectRepeatAfter(silenceMs: number, bytes: number): Promise<void> {
      const { failure } = await repeated(bytes, silenceMs);
      ok("")(await heldAt(1));
      expect(await failure).to.equal(undefined);
      [held, sent] = [[], 0];
    }

    it("is sent once on a thin link, except the first, also with change files in between", async () => {
      expect(await uploaded(600_000, 15_000)).to.equal(2);
      await uploaded(200, 50, periodic.replace(".balsa", ".10-7.changes"));
      expect([await uploaded(600_000, 15_000), await uploaded(900_000, 22_500)]).to.eql([1, 1]);
    });

    for (const [title, lastBytes, lastMs, bytes, silenceMs] of [
      ["twice the time per byte of the last upload", 600_000, 15_000, 900_000, 45_000],
      ["the usual time if the last upload was fast", 600_000, 10, 600_000, 5_000],
      ["the usual time if the last upload was tiny", 200, 300, fullPart.length, 40_000],
      ["twice the latency of a tiny upload", 2_000, 4_000, 200, 8_000],
      ["a minute per MiB if the last upload has stalled", 200, 500_000, 200, 60_000],
      ["8 minutes at most, so that the repeat fits into the limit", 200, 500_000, fullPart.length, 480_000],
    ] as const) {
      it(`is repeated after ${title}`, async () => {
        await uploaded(lastBytes, lastMs);
        await expectRepeatAfter(silenceMs, bytes);
      });
    }

    it("does not count the wait for a silent request as the link's pace", async () => {
      await uploaded(600_000, 15_000);
      await expectRepeatAfter(30_000, 600_000);
      await expectRepeatAfter(5_000, 600_000);
    });

    it("is repeated within the time limit of a recovery, also after a slow upload", async () => {
      await uploaded(600_000, 15_000);
      store = recoveryStore(store, () => undefined, 600_000);
      await expectRepeatAfter(5_000, 600_000);
    });

    it("fails after 11 minutes if its repeat is silent too", async () => {
      const { failure } = await repeated(100, 5_000);
      await advance(655_000);
      expect(messageOf(await failure)).to.equal(`cannot write s3://b/p/${periodic}: no response within 660 s`);
      await untilClosed(0);
    });

    it("ends both requests with its signal", async () => {
      const controller = new AbortController();
      const { failure } = await repeated(100, 5_000, controller.signal);
      controller.abort(new Error("stopping"));
      expect(messageOf(await failure)).to.equal("stopping");
      await Promise.all([0, 1].map(untilClosed));
    });

    it("is not repeated once it has failed", async () => {
      script = { put: [fail(403, "AccessDenied")] };
      expect(messageOf(await failureOf(store.write(periodic, streamOf(), signal)))).to.include("403 AccessDenied");
      await advance(5_000);
      expect(sent).to.equal(1);
    });

    for (const [kind, name] of [
      ["final backup", backup(1, 20, by("n1"))],
      ["change file", periodic.replace(".balsa", ".10-7.changes")],
    ] as const) {
      it(`is left to the caller's repeats for a ${kind}`, async () => {
        const failure = failureOf(store.write(name, streamOf(Buffer.of(1)), signal));
        await heldAt(0);
        await advance(599_999);
        expect(sent).to.equal(1);
        await advance(1);
        expect(messageOf(await failure)).to.include("no response within 600 s");
      });
    }
  });

  it("gives up on a server that does not respond", async () => {
    const clock = useFakeClock();
    script = { list: [hang] };
    const failure = listingFailure();
    await untilTrue("the request", () => received.length === 1);
    clock.tick(60_000);
    expect(await failure).to.equal("cannot list s3://b/p/: no response within 60 s");
  });

  it("rejects each call with the reason of its signal", async () => {
    script = { list: [hang], get: [hang], put: [hang], delete: [hang] };
    const controller = new AbortController();
    const callAll = (): Promise<unknown[]> =>
      Promise.all([
        failureOf(collect(store.list(controller.signal))),
        failureOf(collect(store.read("a", controller.signal))),
        failureOf(store.write("a", streamOf(), controller.signal)),
        failureOf(store.delete("a", controller.signal)),
      ]);
    const inFlight = callAll();
    await untilTrue("four requests", () => received.length === 4);
    controller.abort(new Error("stopping"));
    for (const failure of [...(await inFlight), ...(await callAll())])
      expect(failure).to.equal(controller.signal.reason);
    expect(received).to.have.length(4);
  });

  it("rejects invalid arguments", async () => {
    const cases: readonly (readonly [unknown, unknown, string])[] = [
      [{ bucket: "b" }, undefined, "has to be an S3Client"],
      [client, undefined, "bucket is undefined"],
      [client, { bucket: "" }, "name of a bucket"],
      [client, { bucket: "s3://b/p" }, "without s3://"],
      [client, { Bucket: "b" }, "did you mean bucket?"],
      [client, { bucket: "b", prefx: "p" }, "did you mean prefix?"],
      [client, { bucket: "b", folder: "p" }, "use prefix"],
      [client, { bucket: "b", region: "eu-west-1" }, "does not take region"],
      [client, { bucket: "b", prefix: "apps\\shop" }, "no backslash"],
      [client, { bucket: "b", prefix: 1 }, "has to be a string"],
      [client, { bucket: "b", prefix: "é".repeat(385) }, "at most 768 bytes"],
      ...["a//b", "./a", "a/..", "a\n"].map((prefix) => [client, { bucket: "b", prefix }, "no segment"] as const),
    ];
    for (const [first, options, text] of cases)
      expect(() => s3Backups(first as never, options as never)).to.throw(text);
    expect(() => Reflect.apply(s3Backups, undefined, [client, { bucket: "b" }, "shop"])).to.throw("one too many");
    for (const name of ["", "..", "a/b"])
      expect(await failureOf(store.delete(name, signal))).to.include({ code: "BAD_REQUEST" });
    expect(received).to.deep.equal([]);
  });

  it("has part sizes within the limits of S3, for a file of 523 GiB", () => {
    const sizes = Array.from({ length: partsMax }, (_, at) => partBytes(at + 1));
    expect([Math.min(...sizes), Math.max(...sizes)]).to.deep.equal([8 * 2 ** 20, 256 * 2 ** 20]);
    expect(Math.floor(sizes.reduce((sum, size) => sum + size) / 2 ** 30)).to.equal(523);
  });
});
