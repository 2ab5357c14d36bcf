/**
 * @module
 * `balsa import` into a folder, and the keys that `export --dir` rejects.
 */

import { existsSync, readdirSync, symlinkSync } from "node:fs";
import { join } from "node:path";
import { expect } from "chai";
import { describe, it } from "mocha";
import { FolderStage, numbered } from "../../../support/cluster/folder-stage.ts";
import { runCli } from "../../../support/cluster/run-cli.ts";
import { skipOnWindows, symbolicLinks } from "../../../support/host/platform.ts";

describe("a folder's import and export", function () {
  this.timeout(60_000);
  const stage = new FolderStage();

  it("rejects a cut export of a queue: a file stores nothing, and a pipe queues nothing", async () => {
    const queue = stage.client.queue("q");
    await queue.addMany(["a", "b", "c"].map((id) => ({ id, value: id })));
    const { out } = await stage.run(["export"]);
    const end = out.indexOf('{"key":"balsa/queue/q/item/b"');
    await stage.client.deleteRange({ prefix: "" });
    const { code, err } = await stage.run(["import", join(stage.directoryWith({ cut: out.slice(0, end) }), "cut")]);
    expect([code, await stage.state()]).to.eql([1, {}]);
    expect(err).to.include('lacks the value of the item "b" and of 1 more');
    const env = { BALSA_ENDPOINTS: stage.node.httpUrl };
    const piped = await runCli(["import"], { env, stdin: Buffer.from(out.slice(0, end + 5)) });
    expect([piped.code, await queue.count("waiting")]).to.eql([1, 0]);
    expect(piped.stderr).to.match(/not JSON.*lacks the value/s);
  });

  it("puts the folder before each key, in every format, and from stdin", async () => {
    const files = {
      env: "a=1",
      lines: '{"key":"a","value":"1"}',
      object: '{"a":1}',
      consul: '[{"key":"a","flags":0,"value":"MQ=="}]',
      etcd: '{"header":{},"kvs":[{"key":"YQ==","value":"MQ==","mod_revision":1}],"count":1}',
    };
    const directory = stage.directoryWith(files);
    for (const name of Object.keys(files)) await stage.run(["import", join(directory, name), `${name}/`]);
    await runCli(["import", "-", "stdin/"], {
      env: { BALSA_ENDPOINTS: stage.node.httpUrl },
      stdin: Buffer.from("a=1"),
    });
    const expected = Object.fromEntries([...Object.keys(files), "stdin"].map((name) => [`${name}/a`, "1"]));
    expect(await stage.state()).to.deep.equal(expected);
    for (const folder of ["shop", ""])
      expect((await stage.run(["import", join(directory, "env"), folder])).code).to.equal(2);
    expect(await stage.state()).to.deep.equal(expected);
  });

  it("exports to the directory that the system finds behind a link, and explains a broken link", async function () {
    skipOnWindows(this, symbolicLinks);
    await stage.put({ "c/a": "1" });
    const root = stage.directoryWith({ "far/away/file": "" });
    symlinkSync("far/away", join(root, "link"));
    symlinkSync("gone", join(root, "broken"));
    const { code, err } = await stage.run(["export", "c/", "--dir", `${root}/link/../out`]);
    expect(code, err).to.equal(0);
    expect([readdirSync(join(root, "far/out")), existsSync(join(root, "out"))]).to.deep.equal([["a"], false]);
    expect((await stage.run(["export", "c/", "--dir", join(root, "broken")])).err).to.include("gone, which is missing");
  });

  it("names 20 keys that cannot be files, counts the rest, and gives its advice once", async () => {
    await stage.put({ ...numbered("c/k", 22, "hunter2\r\n"), "c/a//b": "1", "c/good": "1" });
    const directory = stage.newPath();
    const { code, err } = await stage.run(["export", "c/", "--dir", directory]);
    expect([code, existsSync(directory)]).to.deep.equal([1, false]);
    expect([err.match(/cannot be a file/g)?.length, err.match(/--raw keeps/g)?.length]).to.deep.equal([20, 1]);
    expect(err).to.include('"c/a//b"').and.include("3 more keys cannot be files").and.not.include("hunter2");
  });
});
