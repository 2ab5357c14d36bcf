import { join } from "node:path";
import { expect } from "chai";
import { parseBackupName, shortHash } from "../../../../src/auto/decide/backup-name.ts";
import { InstanceDirectory } from "../../../../src/auto/directory.ts";
import { writeFinalFile } from "../../../../src/auto/offline/node-files.ts";
import type { FinalFile } from "../../../../src/auto/offline/thread.ts";
import { withInlineLog } from "../../../../src/cluster/offline/inline-log.ts";
import type { ConfigurationStep, Entry } from "../../../../src/raft/types.ts";
import { resolveLayout, writeIdentity } from "../../../../src/storage/directory/data-directory.ts";
import { encodeEntries } from "../../../../src/storage/format/entries.ts";
import { temporaryDirectory } from "../../../support/host/temporary.ts";
import { addressesOf, idOf, member, ours, recordOf } from "../fixtures.ts";
import { series } from "./files.ts";

function added(kind: "addVoter" | "addLearner", n: number): ConfigurationStep {
  return { kind, nodeId: `n${n}`, member: { ...addressesOf(n), incarnation: idOf(n), standing: "voter" } };
}

describe("the final backup of a stopped node", () => {
  let root: string;

  beforeEach(() => {
    root = temporaryDirectory();
  });

  /** For the node n1, which has applied none of these changes. */
  async function finalFileAfter(...steps: readonly ConfigurationStep[]): Promise<FinalFile> {
    const identity = { nodeId: "n1", clusterId: ours, incarnation: idOf(1), begin: { kind: "bootstrap" } } as const;
    await (await InstanceDirectory.open(root)).writeRecord(recordOf(1, member));
    const directory = await resolveLayout(root, null);
    await writeIdentity(directory, identity);
    const entries = steps.map(
      (step, at): Entry => ({
        kind: "configuration",
        term: 1,
        index: at + 1,
        time: 0,
        change: { steps: [step], transition: "auto" },
      }),
    );
    const run = { term: 1, firstIndex: 1, lastIndex: steps.length, entries: encodeEntries(entries) };
    await withInlineLog(directory, identity, (log) =>
      log.request("persisted", [{ kind: "append", writeId: 1, hardState: { currentTerm: 1, votedFor: null }, ...run }]),
    );
    return await writeFinalFile({ root, work: join(root, "work"), name: "app", series, secret: undefined });
  }

  it("is saved by a voter whose removal may be uncommitted", async () => {
    const file = await finalFileAfter(added("addVoter", 2), added("addVoter", 1), { kind: "remove", nodeId: "n1" });
    expect(file.kind === "made" && parseBackupName(file.name)?.final).to.eql({
      node: shortHash("n1"),
      voters: [shortHash("n2")],
    });
  });

  it("is not saved by a learner", async () => {
    expect(await finalFileAfter(added("addVoter", 2), added("addLearner", 1))).to.eql({ kind: "none" });
  });
});
