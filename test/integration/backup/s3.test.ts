/**
 * @module
 * `s3Backups` against a real S3 server. `test/unit/auto/backups/s3` has the faults that such a server does not produce.
 */

import { createHash } from "node:crypto";
import { getEventListeners } from "node:events";
import { ListMultipartUploadsCommand, PutObjectCommand, S3Client, type S3ClientConfig } from "@aws-sdk/client-s3";
import { expect } from "chai";
import { after, before, describe, it } from "mocha";
import { type S3Server, s3ConfigOf, s3ServerProblem, startS3Server } from "../../../scripts/stage/s3-server.ts";
import type { BackupStore } from "../../../src/auto/backups/options.ts";
import { s3Backups } from "../../../src/auto/backups/s3/index.ts";
import { messageOf } from "../../../src/base/errors/caught.ts";
import { fakeClocks } from "../../support/fake-clock.ts";
import { collect, streamOf } from "../../support/streams.ts";
import { failureOf, until } from "../../support/until.ts";

const mebibyte = 2 ** 20;
const { signal } = new AbortController();

/** Chunks that all differ, of a size that divides no part. They share one buffer. */
async function* bytes(length: number): AsyncGenerator<Uint8Array> {
  const buffer = Buffer.alloc(300_007);
  for (let at = 0; at < length; at += buffer.length)
    yield await Promise.resolve(buffer.fill(`${at},`).subarray(0, length - at));
}

async function hashOf(chunks: AsyncIterable<Uint8Array>): Promise<string> {
  const hash = createHash("sha256");
  for await (const chunk of chunks) hash.update(chunk);
  return hash.digest("hex");
}

describe("s3Backups on an S3 server", function () {
  this.timeout(120_000);
  // Under a fake clock, a failed upload waits for its parts however slow the machine is.
  const useFakeClock = fakeClocks();
  let server: S3Server | undefined;
  let bucket: string;
  let client: S3Client;
  const clients: S3Client[] = [];

  function connect(config: S3ClientConfig = {}): S3Client {
    const created = new S3Client({ ...server?.config, ...config });
    clients.push(created);
    return created;
  }

  const storeAt = (prefix: string): BackupStore => s3Backups(client, { bucket, prefix });

  async function countUploads(prefix: string): Promise<number> {
    const { Uploads = [] } = await client.send(new ListMultipartUploadsCommand({ Bucket: bucket }));
    return Uploads.filter(({ Key }) => Key?.startsWith(prefix)).length;
  }

  /** The error messages of list, read, write and delete. */
  async function failuresOf(store: BackupStore): Promise<string[]> {
    const calls = [
      collect(store.list(signal)),
      collect(store.read("a", signal)),
      store.write("a", streamOf(), signal),
      store.delete("a", signal),
    ];
    return (await Promise.all(calls.map(failureOf))).map(messageOf);
  }

  before(async function () {
    const problem = await s3ServerProblem();
    if (problem !== undefined) {
      process.stdout.write(`    skipped: ${problem}\n`);
      this.skip();
    }
    server = await startS3Server();
    bucket = server.bucket;
    client = connect();
  });

  after(async () => {
    for (const each of clients) each.destroy();
    await server?.close();
  });

  for (const length of [0, 1, 8 * mebibyte, 8 * mebibyte + 1, 41 * mebibyte]) {
    it(`writes, lists, reads and deletes a file of ${length} bytes`, async () => {
      const store = storeAt(`length-${length}`);
      const name = "Shop_1.0-".repeat(24);
      expect(await collect(store.list(signal))).to.deep.equal([]);
      await store.write(name, bytes(length), signal);
      expect(await collect(store.list(signal))).to.deep.equal([name]);
      expect(await hashOf(store.read(name, signal))).to.equal(await hashOf(bytes(length)));
      await store.delete(name, signal);
      await store.delete(name, signal);
      expect(await collect(store.list(signal))).to.deep.equal([]);
      expect(getEventListeners(signal, "abort")).to.deep.equal([]);
    });
  }

  it("writes parts with a client that sends no checksums", async () => {
    const store = s3Backups(connect({ requestChecksumCalculation: "WHEN_REQUIRED" }), { bucket, prefix: "plain" });
    await store.write("a", bytes(9 * mebibyte), signal);
    expect(await hashOf(store.read("a", signal))).to.equal(await hashOf(bytes(9 * mebibyte)));
  });

  it("lists all pages", async () => {
    const names = Array.from({ length: 7 }, (_, at) => `file-${at}`);
    for (const name of names) await storeAt("pages").write(name, streamOf(), signal);
    const paging = connect();
    let pages = 0;
    paging.middlewareStack.add((next) => (args) => {
      pages++;
      return next({ ...args, input: { ...args.input, MaxKeys: 2 } });
    });
    expect(await collect(s3Backups(paging, { bucket, prefix: "pages" }).list(signal))).to.deep.equal(names);
    expect(pages).to.equal(4);
  });

  it("takes a prefix as a folder, with or without slashes, and skips the keys of others", async () => {
    const others = ["shop-staging/a", "shopping", "shop/older/a", "shop/read me.txt", "shop/ü"];
    for (const key of others) await client.send(new PutObjectCommand({ Bucket: bucket, Key: `é +/${key}`, Body: "x" }));
    await storeAt("é +/shop").write("mine", bytes(1), signal);
    for (const prefix of ["é +/shop", "é +/shop/", "/é +/shop/"]) {
      expect(await collect(storeAt(prefix).list(signal)), prefix).to.deep.equal(["mine"]);
      expect(storeAt(prefix).location).to.equal("s3://backups/é +/shop");
    }
    const top = s3Backups(client, { bucket });
    await top.write("top", bytes(1), signal);
    expect(await collect(top.list(signal))).to.deep.equal(["top"]);
  });

  it("leaves no file and no upload if the source throws", async () => {
    useFakeClock();
    const store = storeAt("throws");
    const error = new Error("the disk failed");
    for (const length of [1, 9 * mebibyte]) {
      const source = async function* (): AsyncGenerator<Uint8Array> {
        yield* bytes(length);
        expect(await countUploads("throws/")).to.equal(length === 1 ? 0 : 1);
        throw error;
      };
      expect(await failureOf(store.write("a", source(), signal))).to.equal(error);
      expect(await collect(store.list(signal))).to.deep.equal([]);
      expect(await countUploads("throws/")).to.equal(0);
    }
  });

  it("leaves no file and no upload after an abort, even if the source hangs", async () => {
    useFakeClock();
    const store = storeAt("aborts");
    const controller = new AbortController();
    const source = async function* (): AsyncGenerator<Uint8Array> {
      yield* bytes(17 * mebibyte);
      await new Promise(() => undefined);
    };
    const failure = failureOf(store.write("a", source(), controller.signal));
    await until("an upload", async () => (await countUploads("aborts/")) === 1 || undefined);
    controller.abort(new Error("stopping"));
    expect(await failure).to.equal(controller.signal.reason);
    expect(await collect(store.list(signal))).to.deep.equal([]);
    expect(await countUploads("aborts/")).to.equal(0);
  });

  it("leaves no upload after an abort that comes before the upload's id", async () => {
    useFakeClock();
    const [aborting, controller] = [connect(), new AbortController()];
    aborting.middlewareStack.add(
      (next) => async (args) => {
        const result = await next(args);
        controller.abort(new Error("stopping"));
        return result;
      },
      { step: "initialize" },
    );
    const store = s3Backups(aborting, { bucket, prefix: "early-abort" });
    const failure = await failureOf(store.write("a", bytes(17 * mebibyte), controller.signal));
    expect(failure).to.equal(controller.signal.reason);
    expect(await countUploads("early-abort/")).to.equal(0);
  });

  it("frees the connection of a read that stops early", async () => {
    await storeAt("early").write("a", bytes(8 * mebibyte), signal);
    const oneSocket = connect({ requestHandler: { httpAgent: { maxSockets: 1 } } });
    const store = s3Backups(oneSocket, { bucket, prefix: "early" });
    for await (const _ of store.read("a", signal)) break;
    const controller = new AbortController();
    await store.read("a", controller.signal)[Symbol.asyncIterator]().next();
    controller.abort();
    expect(await collect(store.list(signal))).to.deep.equal(["a"]);
  });

  it("names the bucket, the action and the permission that is denied", async () => {
    const failures = await failuresOf(s3Backups(connect(server?.deniedConfig), { bucket, prefix: "p" }));
    const denied = "403 AccessDenied: Access Denied. The client needs the permission";
    expect(failures).to.deep.equal([
      `cannot list s3://backups/p/: ${denied} s3:ListBucket on the bucket backups`,
      `cannot read s3://backups/p/a: ${denied} s3:GetObject on backups/p/*. ` +
        "Without s3:ListBucket, S3 also responds with 403 to a missing file",
      `cannot write s3://backups/p/a: ${denied} s3:PutObject on backups/p/*`,
      `cannot delete s3://backups/p/a: ${denied} s3:DeleteObject on backups/p/*`,
    ]);
  });

  it("tells wrong credentials from a missing permission", async () => {
    const unknown = connect(s3ConfigOf(server?.config.endpoint ?? "", "unknown"));
    for (const failure of await failuresOf(s3Backups(unknown, { bucket })))
      expect(failure).to.match(/403 InvalidAccessKeyId: .*Check the client's credentials$/);
  });

  it("reports a missing bucket and a missing file as errors", async () => {
    const listing = await failureOf(collect(s3Backups(client, { bucket: "missing" }).list(signal)));
    expect(messageOf(listing)).to.match(/^cannot list s3:\/\/missing\/: 404 NoSuchBucket: .*Create the bucket/);
    const reading = await failureOf(collect(storeAt("none").read("a", signal)));
    expect(messageOf(reading)).to.match(/^cannot read s3:\/\/backups\/none\/a: 404 NoSuchKey/);
  });
});
