import { expect } from "chai";
import { silenceMsOf } from "../../../../src/auto/backups/attempts.ts";
import { formatMarker } from "../../../../src/auto/backups/history/markers.ts";
import {
  endSearch,
  newSearch,
  recoverySilenceMsMax,
  recoveryUploadMsMax,
  type SearchResult,
  searchBackup,
} from "../../../../src/auto/backups/recovering.ts";
import { backup, by, clusterOf, from, ran, series } from "./files.ts";
import { day, minute, Rig } from "./rig.ts";

const logEnd = { term: 2, index: 10 };

describe("a recovery's search for a backup", () => {
  const rigWith = (...files: string[]): Rig => new Rig([...ran(1, null), ...files]).settle(1, false);

  function search(rig: Rig, each: () => unknown = () => undefined): { name: string | undefined; notes: string } {
    const state = newSearch(rig.nowMs);
    let result = null as SearchResult | null;
    rig.run(minute, (step) => {
      each();
      result = searchBackup(step, state, logEnd);
      return result.kind === "done";
    });
    if (result?.kind !== "done") return expect.fail(`it still waits: ${result?.reason}`);
    return { name: result.backup?.name, notes: result.notes.join("\n") };
  }

  it("takes the best backup by term and index, whatever its time or kind", () => {
    const [final, periodic] = [backup(1, 20, { ...by("n2"), timeMs: day }), backup(1, 21)];
    expect(search(rigWith(backup(1, 15), final)).name).to.equal(final);
    const { name, notes } = search(rigWith(final, periodic));
    expect(name).to.equal(periodic);
    expect(notes).to.include(`continues from the backup ${periodic}`);
    const laterTerm = backup(1, 8, { term: 3 });
    expect(search(rigWith(periodic, laterTerm)).name).to.equal(laterTerm);
  });

  it("fetches nothing that the log has reached", () => {
    const rig = rigWith(backup(1, 10, { timeMs: day }), backup(1, 99, { term: 1 }));
    expect(search(rig)).to.eql({ name: undefined, notes: "" });
    expect(rig.count("fetch")).to.equal(0);
  });

  it("ignores abandoned and dismissed backups, and those of other clusters", () => {
    const dismissal = formatMarker(series, { kind: "dismissed", clusterId: clusterOf(1), term: 2, index: 20 });
    const ignored = [backup(1, 20), dismissal, backup(1, 40), `${backup(1, 40)}.abandoned`];
    const other = [...ran(2, from(1, 5)), backup(2, 50)];
    expect(search(rigWith(...ignored, ...other)).name).to.equal(undefined);
    expect(search(rigWith(...ignored, ...other, backup(1, 30))).name).to.equal(backup(1, 30));
  });

  it("lists again for each attempt, and removes the download after it", () => {
    const rig = rigWith(backup(1, 20));
    expect(search(rig).name).to.equal(backup(1, 20));
    const discards = rig.count("discard");
    endSearch(rig.state);
    rig.run(1_000);
    expect(rig.count("discard")).to.equal(discards + 1);
    rig.files.add(backup(1, 30));
    expect(search(rig).name).to.equal(backup(1, 30));
  });

  it("repeats a listing that fails, and then goes on from the log and says so", () => {
    const rig = rigWith(backup(1, 20));
    rig.failing.add("list");
    const { name, notes } = search(rig);
    expect(name).to.equal(undefined);
    expect(notes).to.match(/could not check whether \/my backups has a later backup: denied\n.*instance's log/);
    const healsAtMs = rig.nowMs + 5_000;
    expect(search(rig, () => rig.nowMs >= healsAtMs && rig.failing.clear()).name).to.equal(backup(1, 20));
  });

  it("gives up a listing that never ends", () => {
    const rig = rigWith(backup(1, 20));
    rig.state.files.listingSinceMs = 0;
    expect(search(rig).notes).to.include("no response within 10 s");
  });

  it("tries the next best backup, but only three, and names each that it could not read", () => {
    const names = [24, 23, 22, 21].map((index) => backup(1, index));
    const rig = rigWith(...names);
    rig.failing.add("fetch");
    const { name, notes } = search(rig);
    expect([name, rig.count("fetch")]).to.eql([undefined, 3]);
    for (const failed of names.slice(0, 3)) expect(notes).to.include(`could not check the backup ${failed}`);
    endSearch(rig.state);
    expect(search(rig, () => rig.count("fetch") > 3 && rig.failing.clear()).name).to.equal(names[1]);
  });
});

describe("the upload of a recovery", () => {
  it("has time for its repeat, and for a first request that shares a thin link with it", () => {
    for (const bytes of [100, 2 ** 20, 2 ** 21, 2 ** 23]) {
      const silenceMs = silenceMsOf(bytes);
      const aloneMs = Math.max(recoverySilenceMsMax, silenceMs);
      expect(recoveryUploadMsMax(bytes)).to.be.above(silenceMs);
      expect(recoveryUploadMsMax(bytes)).to.be.at.least(silenceMs + 2 * (aloneMs - silenceMs));
    }
  });
});
