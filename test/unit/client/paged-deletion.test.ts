/**
 * @module
 * `deleteRange` with `atomic: false`, with other writes between a page's listing and its deletion.
 */

import { expect } from "chai";
import { afterEach, beforeEach, describe, it } from "mocha";
import { BalsaError } from "../../../src/base/errors/balsa-error.ts";
import { type BalsaClient, type DeleteRangeOptions, textOf } from "../../../src/client/index.ts";
export const keyBytesMax = 4096;

import { internalsOf } from "../../../src/client/internals.ts";
import { type MemoryCluster, memoryCluster } from "../../../src/testing/index.ts";

const range = { prefix: "k/" };
const paged = { atomic: false };
const keyOf = (at: number): string => `k/${String(at).padStart(3, "0")}`;
const caught = (error: unknown): unknown => error;

/** Awaits `hook` before each page that the client sends. Pages count from 1. */
function beforePages(client: BalsaClient, hook: (page: number) => unknown): void {
  const { link } = internalsOf(client);
  const write = link.write.bind(link);
  let page = 0;
  link.write = async (call, options) => {
    const isTransaction = call.body !== undefined && textOf(call.body).includes("modRevision");
    if (isTransaction || call.path.includes("max-mod-revision")) await hook(++page);
    return await write(call, options);
  };
}

describe("a paged deletion", () => {
  let cluster: MemoryCluster;
  let client: BalsaClient;
  let other: BalsaClient;

  beforeEach(async () => {
    cluster = await memoryCluster();
    client = cluster.connect();
    other = cluster.client;
    await other.putAll(Object.fromEntries(Array.from({ length: 300 }, (_, at) => [keyOf(at), "v"])));
  });

  afterEach(() => cluster.close());

  async function keysLeft(): Promise<string[]> {
    return (await other.keysPage({ prefix: "" })).items.map(({ key }) => textOf(key));
  }

  /** Adds keys after the first 300, so that there are three pages. */
  async function addPages(): Promise<void> {
    await other.putAll(Object.fromEntries(Array.from({ length: 1800 }, (_, at) => [`k/x${at}`, "v"])));
  }

  async function connectWith(read: string[], write: string[]): Promise<BalsaClient> {
    return cluster.connect({ token: (await other.tokens.create("narrow", { read, write })).token });
  }

  it("deletes its range in several revisions, and nothing else", async () => {
    await addPages();
    const { revision } = await other.putAll({ k: "v", k0: "v" });
    await other.put(Uint8Array.of(0x6b, 0x2f, 0xff), "v");
    expect(await client.deleteRange(range, paged)).to.deep.equal({ deleted: 2101, revision: revision + 4 });
    expect(await keysLeft()).to.deep.equal(["k", "k0"]);
    expect(await client.deleteRange(range, paged)).to.deep.equal({ deleted: 0, revision: revision + 4 });
  });

  it("keeps to start and end", async () => {
    expect(await client.deleteRange({ start: keyOf(1), end: keyOf(299) }, paged)).to.include({ deleted: 298 });
    expect(await keysLeft()).to.deep.equal([keyOf(0), keyOf(299)]);
  });

  it("includes the last key that can exist", async () => {
    await other.put(new Uint8Array(keyBytesMax).fill(0xff), "v");
    expect(await client.deleteRange({ prefix: "" }, paged)).to.include({ deleted: 301 });
  });

  for (const [what, length, size] of [
    ["keys", 4096, 1],
    ["bytes", 9, 1_000_000],
  ] as const)
    it(`takes shorter pages if others add too many ${what} to a page`, async () => {
      const pairs = Array.from({ length }, (_, at) => [`${keyOf(0)}/${at}`, "x".repeat(size)] as const);
      let pages = 0;
      beforePages(client, async () => {
        if (++pages > 1) return;
        for (const part of size === 1 ? [pairs] : pairs.map((pair) => [pair]))
          await other.putAll(Object.fromEntries(part));
      });
      expect(await client.deleteRange(range, paged)).to.include({ deleted: 300 });
      expect(pages).to.be.above(3);
      expect(await client.deleteRange(range)).to.include({ deleted: length });
    });

  for (const [where, code] of [
    ["", null],
    [", after a page that is too large", "BAD_REQUEST"],
  ] as const)
    it(`leaves keys that others write meanwhile, and does not count those that they delete${where}`, async () => {
      const written = [keyOf(5), `${keyOf(5)}x`, keyOf(200), `${keyOf(200)}x`, keyOf(201)];
      beforePages(client, async (page) => {
        if (page === 1 && code !== null) throw new BalsaError(code, "the deletion is too large");
        if (page !== (code === null ? 1 : 2)) return;
        for (const at of [6, 201, 250]) await other.delete(keyOf(at));
        for (const key of written) await other.put(key, "new");
      });
      expect(await client.deleteRange(range, paged)).to.include({ deleted: 295 });
      expect(await keysLeft()).to.deep.equal(written);
    });

  it("leaves a key that its own client writes right after the call", async () => {
    await client.put("warm", "v");
    await client.delete("warm");
    await Promise.all([client.deleteRange(range, paged), client.put(keyOf(7), "new")]);
    expect(await keysLeft()).to.deep.equal([keyOf(7)]);
  });

  /** Holds back the client's reads until the returned function is called. */
  function holdReads(): () => void {
    const { link } = internalsOf(client);
    const read = link.read.bind(link);
    let release = (): void => undefined;
    const released = new Promise<void>((resolve) => (release = resolve));
    link.read = (...call) => released.then(() => read(...call));
    return release;
  }

  for (const timeoutMs of [400, 5_000]) {
    it(`deletes nothing if its own client's write of ${timeoutMs} ms stops waiting for the first read`, async () => {
      const release = holdReads();
      const deletion = client.deleteRange(range, paged).catch(caught);
      await Promise.all([client.put(keyOf(7), "new", { timeoutMs }), cluster.advance(Math.min(timeoutMs / 2, 1_000))]);
      release();
      expect(await deletion).to.include({ code: "TIMEOUT", outcome: "not-applied" });
      expect(await keysLeft()).to.have.length(300);
    });
  }

  it("goes on after a slow first read that no write has overtaken", async () => {
    const release = holdReads();
    const deletion = client.deleteRange(range, paged);
    await cluster.advance("2s");
    release();
    expect(await deletion).to.include({ deleted: 300 });
  });

  it("outlasts compactions", async () => {
    await addPages();
    beforePages(client, async () => other.compact((await other.put("other", "v")).revision));
    expect(await client.deleteRange(range, paged)).to.include({ deleted: 2100 });
  });

  it("deletes more bytes than an atomic deletion, whose error names the option @slow", async () => {
    const value = new Uint8Array(1024 * 1024);
    for (let at = 0; at < 65; at++) await other.put(keyOf(at), value);
    const error = await client.deleteRange(range).catch(caught);
    expect(error).to.include({ code: "BAD_REQUEST", outcome: "not-applied" });
    expect(String(error)).to.include("{ atomic: false }").and.include("--no-atomic");
    expect(await client.deleteRange(range, paged)).to.include({ deleted: 300 });
    expect(await keysLeft()).to.deep.equal([]);
  });

  it("stops when it is aborted", async () => {
    await addPages();
    const controller = new AbortController();
    beforePages(client, (page) => page === 2 && controller.abort());
    const error = await client.deleteRange(range, { ...paged, signal: controller.signal }).catch(caught);
    expect(error).to.equal(controller.signal.reason);
    expect(await other.deleteRange(range)).to.include({ deleted: 2100 - 1024 });
  });

  it("needs no permission outside its range", async () => {
    const narrow = await connectWith(["k/"], ["k/"]);
    expect(await narrow.deleteRange(range, paged)).to.include({ deleted: 300 });
  });

  for (const [lacking, read, write] of [
    ["write a part of the range", ["k/"], ["k/0", "k/1"]],
    ["read the range", [], ["k/"]],
  ] as const)
    it(`deletes nothing with a token that cannot ${lacking}`, async () => {
      const narrow = await connectWith([...read], [...write]);
      const error = await narrow.deleteRange(range, paged).catch(caught);
      expect(error).to.include({ code: "FORBIDDEN", outcome: "not-applied" });
      expect(await keysLeft()).to.have.length(300);
    });

  for (const [failing, outcome] of [
    [1, "not-applied"],
    [2, "unknown"],
  ] as const)
    it(`has the outcome ${outcome} if page ${failing} is rejected`, async () => {
      await addPages();
      const narrow = await connectWith(["k/"], ["k/"]);
      beforePages(narrow, (page) => page === failing && other.tokens.revoke("narrow"));
      const error = await narrow.deleteRange(range, paged).catch(caught);
      expect(error).to.include({ outcome });
      expect(String(error).includes("1024 keys were deleted")).to.equal(failing === 2);
    });

  it("rejects an idempotency key, and a flag that is no boolean", async () => {
    for (const options of [{ ...paged, idempotencyKey: "i" }, { atomic: "false" }, { atomic: 0 }]) {
      const error = await client.deleteRange(range, options as DeleteRangeOptions).catch(caught);
      expect(error).to.include({ code: "BAD_REQUEST" });
    }
    expect(await keysLeft()).to.have.length(300);
  });
});
