import { setImmediate } from "node:timers/promises";
import { expect } from "chai";
import { directoryStore } from "../../../../src/auto/backups/destination.ts";
import { parseMarker } from "../../../../src/auto/backups/history/markers.ts";
import type { BackupStore } from "../../../../src/auto/backups/options.ts";
import { shortHash } from "../../../../src/auto/decide/backup-name.ts";
import { withKeepAlive } from "../../../../src/auto/hand-over/with-keep-alive.ts";
import { resolveLayout, writeIdentity } from "../../../../src/storage/directory/data-directory.ts";
import { fakeClocks } from "../../../support/fake-clock.ts";
import { temporaryDirectory } from "../../../support/host/temporary.ts";
import { failureOf, untilTrue } from "../../../support/until.ts";
import { clusterOf, series } from "../backups/files.ts";

describe("the keep-alive files of a node that stops", () => {
  const useFakeClock = fakeClocks();
  const identity = { nodeId: "n1", clusterId: clusterOf(1), incarnation: "a".repeat(32) };
  let root: string;

  beforeEach(async () => {
    root = temporaryDirectory();
    await writeIdentity(await resolveLayout(root, null), { ...identity, begin: { kind: "bootstrap" } });
  });

  it("follow each other, also after a write that fails or hangs, and end with the work", async () => {
    const clock = useFakeClock();
    const writes: { readonly name: string; readonly signal: AbortSignal }[] = [];
    const write: BackupStore["write"] = (name, _chunks, signal) =>
      writes.push({ name, signal }) === 1 ? Promise.reject(new Error("down")) : new Promise(() => undefined);
    const work = async (): Promise<never> => {
      for (const count of [1, 2, 3]) {
        clock.tick(5_000);
        await untilTrue(`${count} writes`, () => writes.length === count);
      }
      throw new Error("the upload has failed");
    };
    const node = { series, root, destination: { ...directoryStore(root), write } };
    expect(String(await failureOf(withKeepAlive(node, work)))).to.include("the upload has failed");
    await setImmediate();
    expect(clock.countTimers()).to.equal(0);
    for (const { name, signal } of writes) {
      expect(parseMarker(name)).to.include({ kind: "alive", clusterId: identity.clusterId, node: shortHash("n1") });
      expect(signal.aborted).to.equal(true);
    }
  });
});
