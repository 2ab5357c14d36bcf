/**
 * @module
 * A node in a process that reports the memory limit of a small container.
 */

import type { Worker } from "node:worker_threads";
import { expect } from "chai";
import { afterEach, describe, it } from "mocha";
import { startNode } from "../../../src/index.ts";

const mebibyte = 1024 * 1024;

describe("a node in a container of 256 MiB", function () {
  this.timeout(60_000);
  const original = Object.getOwnPropertyDescriptors(process).constrainedMemory;
  const threads: Worker[] = [];
  const onThread = (worker: Worker): void => void threads.push(worker);

  afterEach(() => {
    process.off("worker", onThread);
    Object.defineProperty(process, "constrainedMemory", original);
  });

  it("warns once, has small young generations, and still stores and watches the largest values", async () => {
    process.constrainedMemory = () => 256 * mebibyte;
    process.on("worker", onThread);
    const warnings: string[] = [];
    const node = await startNode({
      valueBytesMax: 8 * mebibyte,
      log: ({ level, message }) => {
        if (level === "warn") warnings.push(message);
      },
    });
    try {
      const options = { timeoutMs: 30_000 };
      await node.client.put("small", "v", options);
      await node.client.put("large", Buffer.alloc(8 * mebibyte, 0xff), options);
      const events = await fetch(`${node.httpUrl}/watch?key=large&since=1`);
      let receivedBytes = 0;
      for await (const chunk of events.body ?? []) {
        receivedBytes += (chunk as Uint8Array).length;
        if (receivedBytes > 8 * mebibyte) break;
      }
      expect(receivedBytes).to.be.above(8 * mebibyte);
      expect(warnings.filter((message) => message.includes("operation.md#memory"))).to.have.length(1);
      expect(threads.map(({ resourceLimits }) => resourceLimits?.maxYoungGenerationSizeMb)).to.deep.equal([3, 3, 3, 3]);
    } finally {
      await node.close();
    }
  });
});
