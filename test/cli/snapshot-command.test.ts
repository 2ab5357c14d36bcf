/**
 * @module
 * `balsa snapshot save|inspect|restore`, `export` and `import` against a node of this process.
 */

import { mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect } from "chai";
import { after, before, describe, it } from "mocha";
import { type BalsaNode, startNode } from "../../src/cluster/index.ts";
import { type CliEnd, runCli } from "./run-cli.ts";

const bytes = Uint8Array.of(0, 255, 10);

describe("the commands for backups and copies", function () {
  this.timeout(60_000);
  let directory = "";
  let node: BalsaNode;

  before(async () => {
    directory = mkdtempSync(join(tmpdir(), "balsa-cli-backup-"));
    node = await startNode();
    await node.ready();
    await node.client.put("a/1", "one");
    await node.client.put(bytes, bytes);
    await node.client.put("a/large", "x".repeat(200_000));
    await node.client.put("a/short", "1", { ttl: "1h" });
  });

  after(async () => {
    await node.close();
    rmSync(directory, { recursive: true, force: true });
  });

  async function run(...args: readonly string[]): Promise<CliEnd> {
    return await runCli(args, { env: { BALSA_ENDPOINTS: node.httpUrl } });
  }

  it("save a backup, verify it, and make the directory of a new cluster of it", async () => {
    const file = join(directory, "backup");
    const saved = await run("snapshot", "save", file, "-o", "json");
    expect(saved).to.include({ code: 0, stderr: "" });
    const { revision, keys, leases, bytes: size } = JSON.parse(saved.stdout.toString());
    expect({ revision, keys, leases, size }).to.deep.equal({
      revision: 4,
      keys: 4,
      leases: 1,
      size: readFileSync(file).length,
    });
    expect((await run("snapshot", "inspect", file)).stdout.toString()).to.match(/^clusterId=\S+ revision=4 .* keys=4 /);

    const data = join(directory, "n1");
    const restored = await run("snapshot", "restore", file, "--id", "n1", "--data", data);
    expect(restored.stdout.toString()).to.match(/^clusterId=\S+ revision=1\d{14} keys=4 leases=1\n$/);
    expect(restored.stderr).to.include(`balsa serve --id n1 --data ${data}\n`);
    expect(readdirSync(data).sort()).to.deep.equal([
      "begun",
      "identity.json",
      "log",
      "snapshots",
      "watermark",
      "witness.json",
    ]);
    const again = await run("snapshot", "restore", file, "--id", "n1", "--data", data);
    expect([again.code, again.stderr]).to.deep.equal([
      1,
      `balsa: ${data} is not empty: it holds begun. A restore begins a new cluster in a directory of its own; name one that is empty, or not there yet\n`,
    ]);
  });

  it("put a backup into a running cluster, under a prefix that has no keys", async () => {
    const file = join(directory, "into");
    await run("snapshot", "save", file);
    const into = (...args: readonly string[]): Promise<CliEnd> =>
      run("snapshot", "restore", file, "--into", node.httpUrl, ...args);
    const refused = await into();
    expect(refused.code).to.equal(1);
    expect(refused.stderr).to.match(
      /^balsa: nothing was written: the cluster is not empty, as "\\u0000ÿ\\n"; name a --prefix/,
    );
    expect((await into("--prefix", "old/")).stdout.toString()).to.equal("keys=4 prefix=old/ revision=4\n");
    expect(await node.client.getText("old/a/1")).to.equal("one");
    expect((await node.client.getItem("old/a/short"))?.lease).to.be.a("string");
    expect((await into("--prefix", "old/")).stderr).to.match(/there are keys under "old\/", as "old\//);
    await node.client.deleteRange({ prefix: "old/" });
  });

  it("print keys as lines of JSON and read them again", async () => {
    const exported = await run("export");
    expect(exported.code).to.equal(0);
    const lines = exported.stdout.toString().trimEnd().split("\n");
    expect(lines.map((line) => JSON.parse(line).keyBase64 ?? JSON.parse(line).key)).to.deep.equal([
      "AP8K",
      "a/1",
      "a/large",
      "a/short",
    ]);
    await node.client.deleteRange({ prefix: "" });
    const imported = await runCli(["import"], { env: { BALSA_ENDPOINTS: node.httpUrl }, stdin: exported.stdout });
    expect([imported.code, imported.stdout.toString()]).to.deep.equal([0, "keys=3\n"]);
    expect(imported.stderr).to.match(/keys left out because they had a lease.*: 1$/m);
    expect((await node.client.get(bytes))?.value).to.deep.equal(bytes);
    expect((await node.client.getText("a/large"))?.length).to.equal(200_000);
  });

  it("say which line cannot be read, and put those before it", async () => {
    const file = join(directory, "lines");
    const lines: Readonly<Record<string, RegExp>> = {
      '{"key":"b"}': /it has no value/,
      '{"key":"b","value":"1",}': /not JSON, column 23: a comma/,
      '{"key":"b","valueBase64":"?"}': /valueBase64 is not base64/,
      '{"key":"b","value":"1","ttl":"3s"}': /the field "ttl" is unknown/,
      "[]": /not a JSON object/,
    };
    for (const [at, [line, why]] of Object.entries(lines).entries()) {
      writeFileSync(file, `{"key":"before/${at}","value":"1"}\n\n${line}\n`);
      const end = await run("import", file);
      expect([end.code, end.stdout.toString()]).to.deep.equal([1, ""]);
      expect(end.stderr)
        .to.match(/^balsa: stopped at line 3; keys stored before it: 1\n/)
        .and.match(why);
      expect(await node.client.getText(`before/${at}`)).to.equal("1");
    }
  });

  it("refuse what does not go together", async () => {
    const ends = await Promise.all([
      run("snapshot", "restore", "x", "--into", node.httpUrl, "--data", "d"),
      run("snapshot", "restore", "x", "--prefix", "p"),
      run("snapshot", "restore", "x"),
      run("snapshot", "restore", "x", "--id", "n/1", "--data", "d"),
      run("snapshot", "save", ""),
    ]);
    expect(ends.map(({ code }) => code)).to.deep.equal([2, 2, 2, 2, 2]);
    const missing = await run("snapshot", "inspect", join(directory, "none"));
    expect(missing.code).to.equal(1);
    expect(missing.stderr).to.match(/^balsa: ENOENT/);
  });
});
