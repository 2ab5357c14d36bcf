import { join } from "node:path";
import { expect } from "chai";
import { after, before, describe, it } from "mocha";
import { Child } from "../../../scripts/stage/child.ts";
import { etcdSpecs, findEtcd } from "../../../scripts/stage/etcd.ts";
import { freePorts } from "../../../scripts/stage/ports.ts";
import { eventually, Stage } from "../../../scripts/stage/stage.ts";
import { binaryPath } from "../../../src/cluster/package-files.ts";
import { skip } from "../../support/host/platform.ts";
import { until } from "../../support/until.ts";

describe("etcdctl", function () {
  this.timeout(60_000);
  let stage: Stage | undefined;
  let [etcdUrl, httpUrl] = ["", ""];

  const start = (url: string, ...args: readonly string[]): Child =>
    new Child("etcdctl", ["--endpoints", url, "--dial-timeout", "20s", "--command-timeout", "20s", ...args], {
      env: { PATH: process.env["PATH"] },
    });

  async function etcdctl(args: string, input = "", url = etcdUrl): Promise<string> {
    const { code, stdout, stderr } = await start(url, ...args.split(" ")).finish(Buffer.from(input));
    expect(code, stderr).to.equal(0);
    return stdout;
  }

  before(async function () {
    const found = await findEtcd("etcdctl");
    if ("problem" in found) {
      process.stdout.write(`    skipped: ${found.problem}\n`);
      this.skip();
    }
    stage = new Stage();
    const specs = await etcdSpecs(1);
    const [node] = await stage.clusterAt(specs);
    [etcdUrl, httpUrl] = [specs[0]?.etcdUrl ?? "", node?.url ?? ""];
  });

  after(() => stage?.close());

  it("puts, lists and deletes the keys that HTTP reads", async () => {
    await etcdctl("put kv/a 1");
    await etcdctl("txn", 'value("kv/a") = "1"\n\nput kv/b 2\n\n\n');
    expect(await etcdctl("get kv/ --prefix --order DESCEND")).to.equal("kv/b\n2\nkv/a\n1\n");
    expect(await (await fetch(`${httpUrl}/key/kv/b`)).text()).to.equal("2");
    expect(await etcdctl("del kv/ --prefix")).to.equal("2\n");
  });

  it("watches a key until its lease is revoked", async () => {
    const [, lease] = (await etcdctl("lease grant 600")).split(" ");
    await etcdctl(`put leased x --lease ${lease}`);
    const watch = start(etcdUrl, "watch", "leased", "--rev", "1");
    stage?.defer(() => watch.process.kill() && watch.exited);
    await etcdctl(`lease revoke ${lease}`);
    const wanted = "PUT\nleased\nx\nDELETE\nleased\n\n";
    await eventually(30_000, () => watch.output("stdout").length >= wanted.length);
    expect(String(watch.output("stdout"))).to.equal(wanted);
  });

  it("runs a command under a lock", async () => {
    expect(await etcdctl("lock job echo locked")).to.equal("locked\n");
  });

  it("lists the members", async () => {
    expect(await etcdctl("member list")).to.include(etcdUrl);
  });

  it("mirrors a running etcd, and drops the keys' leases", async function () {
    const found = await findEtcd();
    if ("problem" in found) skip(this, found.problem);
    const [source = "", peer = ""] = (await freePorts(2)).map((port) => `http://127.0.0.1:${port}`);
    const etcd = new Child("etcd", [
      ...["--data-dir", join(stage?.directory ?? "", "etcd"), "--initial-cluster", `default=${peer}`],
      ...["--listen-client-urls", source, "--advertise-client-urls", source],
      ...["--listen-peer-urls", peer, "--initial-advertise-peer-urls", peer],
    ]);
    stage?.defer(() => etcd.process.kill("SIGKILL") && etcd.exited);
    const atSource = (args: string): Promise<string> => etcdctl(args, "", source);
    const arrival = (key: string) => until(`${key} is copied`, async () => (await etcdctl(`get ${key}`)) || undefined);
    const [, lease] = (await atSource("lease grant 600")).split(" ");
    await atSource(`put mirror/leased 1 --lease ${lease}`);
    await atSource("put mirror/old 2");

    const mirror = start(source, "make-mirror", new URL(etcdUrl).host);
    stage?.defer(() => mirror.process.kill() && mirror.exited);
    await arrival("mirror/old");
    for (const change of ["del mirror/old", "put mirror/new 3", "put moved yes"]) await atSource(change);
    await arrival("moved");
    expect(await etcdctl("get mirror/ --prefix")).to.equal("mirror/leased\n1\nmirror/new\n3\n");
    expect(await etcdctl("get mirror/leased -w fields")).to.include('"Lease" : 0\n');
  });

  it("prints keys that `balsa import` reads, as docs/guides/etcd.md copies them", async () => {
    await etcdctl("put copied value");
    const dump = await etcdctl("get copied -w json");
    await etcdctl("del copied");
    const { code, stderr } = await new Child(process.execPath, [binaryPath(), "import", "--endpoints", httpUrl]).finish(
      Buffer.from(dump),
    );
    expect(code, stderr).to.equal(0);
    expect(await etcdctl("get copied --print-value-only")).to.equal("value\n");
  });
});
