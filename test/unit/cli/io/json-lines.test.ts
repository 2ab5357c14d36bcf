import { rejects } from "node:assert/strict";
import { expect } from "chai";
import { describe, it } from "mocha";
import { printJsonLines } from "../../../../src/cli/io/print-items.ts";
import type { Item } from "../../../../src/client/index.ts";
import { captureOutput } from "../../../support/captured-output.ts";

const head = { createRevision: 1, modRevision: 2, version: 3, lease: null };
const keys = Array.from({ length: 1_000 }, (_, at) => `k${at}`);
const lines = keys.map((key) => `${JSON.stringify({ key, value: "v", ...head })}\n`).join("");

async function* listing(failure?: Error): AsyncGenerator<Item> {
  for (const key of keys) yield { key: Buffer.from(key), value: Buffer.from("v"), ...head };
  if (failure !== undefined) throw failure;
}

describe("the lines of an export", () => {
  it("are complete and in order", async () => {
    expect((await captureOutput(() => printJsonLines(listing(), () => undefined))).stdout).to.equal(lines);
  });

  it("are printed up to a cut in the listing, which is an error", async () => {
    const print = (): Promise<void> => printJsonLines(listing(new Error("cut")), () => undefined);
    expect((await captureOutput(() => rejects(print, /cut/))).stdout).to.equal(lines);
  });

  it("share a write, and end when it fails", async () => {
    let [writes, items] = [0, 0];
    const write = (_: string, done: (error: Error) => void): void => done(new Error(`write ${++writes}`));
    await captureOutput(() => {
      Object.assign(process.stdout, { write });
      return printJsonLines(listing(), () => items++);
    });
    expect(writes).to.equal(1);
    expect(items).to.be.within(100, 500);
  });
});
