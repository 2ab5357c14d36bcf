import { mkdir, readdir, readFile, rename, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { expect } from "chai";
import { emptyRecord } from "../../../src/auto/decide/types.ts";
import { InstanceDirectory } from "../../../src/auto/directory.ts";
import { temporaryDirectory } from "../../support/host/temporary.ts";
import { failureOf } from "../../support/until.ts";

describe("the directory of an instance", () => {
  let root: string;

  beforeEach(() => {
    root = temporaryDirectory();
  });

  async function create(...names: readonly string[]): Promise<void> {
    for (const name of names) await writeFile(join(root, name), name);
  }

  it("keeps the record, and never takes a damaged one for none", async () => {
    const directory = await InstanceDirectory.open(root);
    expect(await directory.readRecord()).to.equal(null);
    const record = emptyRecord("shop", "ab".repeat(16));
    await directory.writeRecord(record);
    expect(await (await InstanceDirectory.open(root)).readRecord()).to.eql(record);
    await writeFile(join(root, "auto", "instance.json"), "");
    expect(String(await failureOf(directory.readRecord()))).to.match(/StartError.*instance\.json is damaged/);
  });

  for (const names of [[], [".gitkeep", "lost+found"], [".writable-of-another-process"]])
    it(`is hidden from git if it holds only [${names.join(", ")}]`, async () => {
      await create(...names);
      await Promise.all([InstanceDirectory.open(root), InstanceDirectory.open(root)]);
      expect(await readFile(join(root, ".gitignore"), "utf8")).to.equal("*\n");
    });

  it("does not hide other files from git", async () => {
    await create(".gitkeep", "app.js");
    await InstanceDirectory.open(root);
    expect(await readdir(root)).to.not.include(".gitignore");
  });

  it("has one holder of its lock at a time", async () => {
    const directory = await InstanceDirectory.open(root);
    const release = await directory.tryLock();
    expect(await directory.tryLock()).to.equal(null);
    await release?.();
    const next = await directory.tryLock();
    expect(next).to.be.a("function");
    await next?.();
  });

  it("completes the interrupted retirement of a node, and moves no other file", async () => {
    const directory = await InstanceDirectory.open(root);
    await create("identity.json", "log", "notes.txt");
    expect(await directory.hasNode()).to.equal(true);
    await mkdir(join(root, "auto", "retiring"));
    await rename(join(root, "identity.json"), join(root, "auto", "retiring", "identity.json"));

    expect(await directory.hasNode()).to.equal(false);
    expect(await readdir(root)).to.have.members([".gitignore", "auto", "notes.txt"]);
    const [dropped = ""] = await readdir(join(root, "auto"));
    expect(await readdir(join(root, "auto", dropped))).to.have.members(["identity.json", "log"]);
    await directory.removeRetiredNodes();
    expect(await readdir(join(root, "auto"))).to.eql([]);
  });

  it("rejects the node of a cluster with fixed members, and changes nothing", async () => {
    await create("identity.json");
    expect(String(await failureOf(InstanceDirectory.open(root)))).to.match(/StartError.*auto did not create/);
    expect(await readdir(root)).to.eql(["identity.json"]);
  });
});
