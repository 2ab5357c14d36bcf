import { writeFile } from "node:fs/promises";
import { join } from "node:path";
import { expect } from "chai";
import { describe, it } from "mocha";
import { NodeProcess } from "../../../src/cluster/launch/node-process.ts";
import { stopMessage } from "../../../src/cluster/launch/stop-signal.ts";
import { simulateWindows } from "../../support/host/platform.ts";
import { temporaryDirectory } from "../../support/host/temporary.ts";
import { cleansUp } from "../storage/state/support.ts";

describe("a node's process on Windows", () => {
  cleansUp();
  simulateWindows();

  it("is stopped by a message, since a signal would kill it", async () => {
    const binary = join(temporaryDirectory(), "node.cjs");
    await writeFile(binary, `process.on("message", (message) => process.exit(message === "${stopMessage}" ? 0 : 1));`);
    const child = new NodeProcess({ id: "n1", binary, args: [], onLog: () => undefined });
    expect(await child.stop(50_000)).to.deep.equal({ code: 0, signal: null });
  });
});
