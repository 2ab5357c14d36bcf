import { existsSync, readdirSync } from "node:fs";
import { expect } from "chai";
import { beforeEach, describe, it } from "mocha";
import { awaitTask } from "../../../src/auto/offline/task-thread.ts";
import { skip } from "../../support/host/platform.ts";
import { temporaryDirectory } from "../../support/host/temporary.ts";

const threads = "/proc/self/task";

describe("a task on a thread of its own", () => {
  let root: string;

  beforeEach(() => {
    root = temporaryDirectory();
  });

  it("has its own result if the thread ends while the main thread is blocked", async function () {
    if (!existsSync(threads)) skip(this, `there is no ${threads}`);
    const earlier = new Set(readdirSync(threads));
    const result = awaitTask({ thread: "offline", plan: { kind: "readLogEnd", root } });
    const started = readdirSync(threads).findLast((id) => !earlier.has(id));
    // On a busy host, the thread may have ended already.
    const isRunning = (): boolean => started !== undefined && existsSync(`${threads}/${started}`);
    const deadlineMs = performance.now() + 30_000;
    while (isRunning() && performance.now() < deadlineMs);
    expect(isRunning()).to.equal(false);
    expect(await result).to.deep.equal({ kind: "failed", reason: `${root} is empty` });
  });
});
