import { mkdir, symlink, writeFile } from "node:fs/promises";
import { expect } from "chai";
import { describe, it } from "mocha";
import {
  declareSegments,
  openDataDirectory,
  replaceIdentity,
  writeIdentity,
  writeLostIdentity,
} from "../../../../src/storage/directory/data-directory.ts";
import { PeerRecordFile } from "../../../../src/storage/directory/peer-record-file.ts";
import {
  makeDirectoryDurably,
  removeDurably,
  renameDurably,
  writeFileDurably,
} from "../../../../src/storage/disk/files.ts";
import { durableWriteOf } from "../../../support/host/file-calls.ts";
import { owner } from "../state/support.ts";
import { recordedDirectory } from "./support.ts";

describe("syncs of durable files", () => {
  const { at, callsOf } = recordedDirectory();

  it("cover the contents before the rename, and the name after it", async () => {
    expect(await callsOf(() => writeFileDurably(at("x"), Buffer.from("one")))).to.deep.equal([
      "write x.tmp",
      "sync x.tmp",
      "rename x.tmp x",
      "sync .",
    ]);
  });

  it("cover both directories of a rename", async () => {
    await mkdir(at("a"));
    await writeFile(at("x"), "one");
    expect(await callsOf(() => renameDurably(at("x"), at("a/y")))).to.deep.equal(["rename x a/y", "sync a", "sync ."]);
  });

  it("cover the name of each new directory, and a removal", async () => {
    expect(await callsOf(() => makeDirectoryDurably(at("a/b/c")))).to.deep.equal(["sync a/b", "sync a", "sync ."]);
    expect(await callsOf(() => removeDurably(at("a/b")))).to.deep.equal(["remove a/b", "sync a"]);
  });
});

describe("syncs of a data directory", () => {
  const { at, callsOf } = recordedDirectory();
  const identity = { ...owner, begin: { kind: "bootstrap" } } as const;

  it("cover every level of its path, also if another program created it or a link leads to it", async () => {
    await mkdir(at("a/b/n1"), { recursive: true });
    await symlink(at("a/b"), at("link"));
    for (const path of ["a/b/n1", "a/b/n2", "link/n1"]) {
      const calls = await callsOf(() => openDataDirectory(at(path), { nodeId: "n1" }));
      expect(calls, path).to.include.members(["sync .", "sync a", "sync a/b"]);
    }
  });

  it("cover its first identity, and each later one", async () => {
    const directory = await openDataDirectory(at(), owner);
    expect(await callsOf(() => writeIdentity(directory, identity))).to.deep.equal([
      "write identity.json.*.tmp",
      "sync identity.json.*.tmp",
      "link identity.json.*.tmp identity.json",
      "remove identity.json.*.tmp",
      "sync .",
    ]);
    const replaced = durableWriteOf("identity.json");
    expect(await callsOf(() => replaceIdentity(directory, identity))).to.deep.equal(replaced);
    expect(await callsOf(() => writeLostIdentity(at(), identity, true))).to.deep.equal(replaced);
    expect(await callsOf(() => declareSegments(at()))).to.deep.equal(replaced);
  });

  it("cover the peer records", async () => {
    const start = { number: 1, token: 1 };
    const records = {
      start,
      startsBefore: [],
      voteFloor: null,
      isRolledBack: false,
      committedChange: { term: 1, index: 1 },
      peers: [],
    };
    const file = new PeerRecordFile(at("witness.json"), "a");
    expect(await callsOf(() => file.write(records))).to.deep.equal(durableWriteOf("witness.json"));
  });
});
