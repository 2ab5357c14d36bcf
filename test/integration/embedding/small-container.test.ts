/**
 * @module
 * A node in a process that reports the memory limit of a small container.
 */

import { expect } from "chai";
import { afterEach, describe, it } from "mocha";
import { startNode } from "../../../src/index.ts";

const mebibyte = 1024 * 1024;

describe("a node in a container of 256 MiB", function () {
  this.timeout(60_000);
  const original = Object.getOwnPropertyDescriptors(process).constrainedMemory;

  afterEach(() => {
    Object.defineProperty(process, "constrainedMemory", original);
  });

  it("warns once, and still stores and watches the largest values", async () => {
    process.constrainedMemory = () => 256 * mebibyte;
    const warnings: string[] = [];
    const node = await startNode({
      valueBytesMax: 8 * mebibyte,
      log: ({ level, message }) => void (level === "warn" && warnings.push(message)),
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
    } finally {
      await node.close();
    }
  });
});
