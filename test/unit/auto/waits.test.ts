import { readFileSync } from "node:fs";
import { expect } from "chai";
import { describe, it } from "mocha";
import { awaitedFirstBackup } from "../../../src/auto/backups/changes/first-backup.ts";
import { seriesOf } from "../../../src/auto/decide/backup-name.ts";
import { decide } from "../../../src/auto/decide/decide.ts";
import { decideRecovery } from "../../../src/auto/decide/recovery.ts";
import { awaitedStandbys } from "../../../src/auto/decide/slots.ts";
import type { HostedNodeView, InstanceAction, Situation } from "../../../src/auto/decide/types.ts";
import { type Wait, type WaitCode, waitCodes } from "../../../src/auto/decide/waits.ts";
import { changes, FoldRig } from "./backups/changes/fold-rig.ts";
import { alive, backup, from, originMarker, ran, series } from "./backups/files.ts";
import { crashed, minute, Rig, stopped } from "./backups/rig.ts";
import { at, down, hosting, member, ours, peer, processOf, recordOf, theirs, voter } from "./fixtures.ts";

const two = [peer(2), peer(3)];
const implied = { isRestoreImplied: true };
const laptop = [originMarker(2, null, 0), backup(2, 1)];
const unfolded = [...crashed, changes(1, 3)];
const viewing = { names: [], resumed: [], obstacle: null, verified: null, hasWaited: true };

function withNode(node: Partial<HostedNodeView>): Partial<Situation> {
  return { record: recordOf(1, member), node: { ...voter, ...node } };
}

/** What an empty instance decides after it has watched the destination for this long. */
function watching(rig: Rig, ms = 2_000, each: (rig: Rig) => unknown = () => undefined): InstanceAction {
  rig.run(ms, () => void each(rig));
  return decide(rig.situation);
}

function failing(rig: Rig, request: "list" | "fetch"): Rig {
  rig.failing.add(request);
  return rig;
}

function folding(outcome: FoldRig["outcome"]): InstanceAction {
  return watching(Object.assign(new FoldRig(unfolded), { outcome }), 40_000);
}

/** A situation for each code. */
const cases: Record<WaitCode, () => InstanceAction | { readonly kind: string } | null> = {
  "no-peers": () => decide(at(1, [], { polls: [] })),
  "founding-forbidden": () => decide(at(1, two, { options: { ...at(1, []).options, found: false } })),
  "not-staying": () => decide(at(1, two, { process: { ...processOf(1), mode: "closing" } })),
  "silent-peer": () => decide(at(1, [peer(2), down(3)])),
  "mismatched-peer": () => decide(at(1, [peer(2), peer(3, { name: "other" })])),
  "not-listed": () => decide(at(1, [], { polls: two })),
  "too-few": () => decide(at(1, [peer(2)])),
  "list-changed": () => decide(at(1, two, { listAgeMs: 0 })),
  "cannot-list": () => watching(failing(new Rig([]), "list")),
  listing: () => watching(new Rig([]), 0),
  "two-histories": () => watching(new Rig([...crashed, ...ran(2, null, 0), backup(2, 1)])),
  "cannot-replace": () =>
    watching(Object.assign(new Rig(crashed), { record: { ...recordOf(1), forgot: ours, replacing: ours } })),
  outranked: () => watching(new Rig([...stopped, ...laptop], { ...implied, isAlone: true })),
  "foreign-backups": () => watching(new Rig(laptop, implied)),
  "older-backups": () => watching(new Rig(["n1-20260101T000000Z.balsa"])),
  withdrawn: () => {
    const rig = new Rig([]);
    rig.run(minute, () => {
      rig.found(250, () => rig.record.stage.kind === "promised" && rig.files.add(originMarker(1, null)));
      return rig.state.restoring.pause.ms > 0;
    });
    return decide(rig.situation);
  },
  "in-use": () => watching(new Rig(crashed), 2_000, (rig) => rig.files.add(alive(1, "n1", rig.nowMs))),
  "cannot-fold": () => folding(() => ({ kind: "failed", failure: "denied" })),
  folding: () => folding(() => null),
  quiet: () => watching(new Rig(crashed)),
  "cannot-fetch": () => watching(failing(new Rig(stopped), "fetch")),
  "peer-obstacle": () => {
    const backups = { ...viewing, obstacle: "cannot list the backups" };
    return watching(Object.assign(new Rig([]), { others: [peer(2, { expect: 1, backups })] }));
  },
  "peer-without-restore": () => watching(Object.assign(new Rig(stopped), { others: [peer(2, { expect: 1 })] })),
  fetching: () => watching(new Rig(stopped), 500),
  "backup-required": () => watching(new Rig([], { required: true })),
  "lone-app": () => watching(new Rig(stopped.map((name) => name.replace(series, seriesOf("app", true))))),
  "lost-backups": () => watching(new Rig([changes(1, 3)])),
  succeeded: () => new Rig([...stopped, ...ran(2, from(1, 5))]).settle(1, false).start(2_000),
  "other-founding": () => new Rig([...stopped, originMarker(2, from(1, 5))]).settle(1, false).start(2_000),
  unchecked: () => {
    const record = recordOf(1, { ...member, isFirstStart: true });
    return Object.assign(failing(new Rig([]), "list"), { record }).start(10_000);
  },
  agreeing: () => decide(at(2, [peer(1), peer(3)])),
  "two-clusters": () => decide(at(1, [hosting(2, [2]), peer(3, { stage: { ...member, clusterId: theirs } })])),
  "given-up": () =>
    decide(at(1, [hosting(2, [2], { hasLeader: false })], { record: { ...recordOf(1), forgot: ours } })),
  "no-leader": () => decide(at(1, two, withNode({ hasLeader: false }))),
  "catching-up": () => decide(at(1, two, withNode({ state: "joining", isCaughtUp: false }))),
  "not-resilient": () => decide(at(1, two, withNode({ toleratesLoss: false }))),
  slots: () =>
    awaitedStandbys(
      at(1, [hosting(2, [2], { heldSlots: 6 })], { options: { ...at(1, []).options, standbys: 1 } }),
      ours,
    ),
  "first-backup": () => awaitedFirstBackup(new Rig([], { continuous: true }).settle(1).step),
  "copied-directory": () => decide(at(1, [hosting(2, [1, 2, 3], { id: voter.id })], withNode({}))),
  recovering: () => {
    const logEnd = { nodeId: "n", term: 1, index: 1, voters: ["n"] };
    const stop = { attempts: [{ id: recordOf(2).id, round: 1 }], logEnd };
    const stopping = { ...withNode({ hasLeader: false }), record: recordOf(1, { ...member, stop }) };
    return decideRecovery(at(1, [down(2)], stopping), null);
  },
};

function waitOf(code: WaitCode): Wait {
  const outcome = cases[code]();
  const found = outcome !== null && "waitsFor" in outcome ? outcome.waitsFor : outcome;
  return found?.kind === "wait" ? (found as Wait) : expect.fail(`no wait, but ${JSON.stringify(outcome)}`);
}

describe("the waits of auto", () => {
  const page = readFileSync(new URL("../../../docs/operate/symptoms.md", import.meta.url), "utf8");
  const section = page.split(/^## /m).find((text) => text.startsWith("`auto` waits")) ?? "";
  const quoted = (cell = ""): string[] => [...cell.matchAll(/`(.+?)`/g)].map(([, text = ""]) => text);
  const rows = [...section.matchAll(/^\|(.+)\|.+\|(.+)\|$/gm)].map(([, reason, codes]) => ({
    quotes: quoted(reason),
    codes: quoted(codes),
  }));

  for (const code of waitCodes) it(`reach ${code}`, () => void expect(waitOf(code).code).to.equal(code));

  it("have the codes of symptoms.md", () => {
    expect([...new Set(rows.flatMap(({ codes }) => codes))]).to.have.members([...waitCodes]);
  });

  it("give a reason that each row of symptoms.md quotes", () => {
    for (const { quotes, codes } of rows.filter((row) => row.codes.length > 0)) {
      const reasons = waitCodes.filter((code) => codes.includes(code)).map((code) => waitOf(code).reason);
      const patterns = quotes.map(
        (quote) =>
          new RegExp(
            quote
              .split("…")
              .map((part) => RegExp.escape(part))
              .join(".*"),
          ),
      );
      expect(
        reasons.some((reason) => patterns.some((pattern) => pattern.test(reason))),
        codes.join(),
      ).to.equal(true);
    }
  });
});
