/**
 * @module
 * Paths with `~`, quotes or a CR, in the library's options and in the settings of the command line.
 */

import { mkdirSync, readdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect } from "chai";
import { afterEach, beforeEach, describe, it } from "mocha";
import { checkBackups } from "../../../src/auto/backups/check-options.ts";
import { messageOf } from "../../../src/base/errors/caught.ts";
import { resolveSettings, type Sources, UsageError } from "../../../src/cli/args/resolve.ts";
import { variableOf } from "../../../src/cli/args/setting.ts";
import { everySetting, serveSettings } from "../../../src/cli/args/settings.ts";
import { completeOptions } from "../../../src/cluster/options/start-options.ts";
import { intendedPath } from "../../../src/cluster/options/user-path.ts";
import { type LogLine, StartError } from "../../../src/index.ts";
import { runCli } from "../../support/cluster/run-cli.ts";
import { temporaryDirectory } from "../../support/host/temporary.ts";
import { failureOf } from "../../support/until.ts";

const none: Sources = { flags: {}, env: {}, file: undefined };

function fill(directory: string): void {
  mkdirSync(directory, { recursive: true });
  writeFileSync(join(directory, "identity.json"), "{}");
}

describe("a path that no shell has processed", () => {
  const before = { cwd: process.cwd(), home: process.env["HOME"] };
  let home = "";

  beforeEach(() => {
    home = temporaryDirectory();
    process.env["HOME"] = home;
    process.chdir(home);
  });

  afterEach(() => {
    process.chdir(before.cwd);
    if (before.home === undefined) delete process.env["HOME"];
    else process.env["HOME"] = before.home;
  });

  it("loses its quotes and its CR, and ~ is the home directory", () => {
    for (const given of ["data\r", '"data"', "'data'", '"data"\r', "data \r\n"])
      expect(intendedPath(given, "data")).to.equal("data");
    for (const given of ["~/x", '"~/x"\r']) expect(intendedPath(given, "data")).to.equal(join(home, "x"));
    expect(intendedPath("~", "data")).to.equal(home);
  });

  it("is unchanged if it is an ordinary name", () => {
    for (const given of [
      "./~/x",
      "~backup",
      "a/~/b",
      "ada's data",
      "students'",
      "-",
      "C:\\data",
      "c://data",
      "./s3://x",
      "a:b",
    ])
      expect(intendedPath(given, "data")).to.equal(given);
  });

  it("is rejected if its meaning is unclear", () => {
    for (const given of ['"data', '"data" # the store', '~/"my data"', "~ada/x", '""', "\r", "a\r/n1\r", "$HOME/x"])
      expect(() => intendedPath(given, "data"), given).to.throw(StartError, /^data: /);
    process.env["HOME"] = "";
    expect(() => intendedPath("~/x", "data")).to.throw(StartError, /no home directory/);
  });

  it("names the directory that an earlier release filled under the literal name, with a warning", async () => {
    fill("data");
    fill("x");
    for (const data of ["data\r", '"data"', "~/x", '"data', "~ada/x", '""', "a\r/n1", "$HOME/x", "s3://acme/x"]) {
      fill(data);
      const lines: LogLine[] = [];
      const { options } = await completeOptions({ data, log: (line) => lines.push(line) });
      expect(options.data).to.equal(data);
      expect(lines.map(({ level }) => level)).to.deep.equal(["warn"]);
      expect(resolveSettings(serveSettings, { ...none, env: { BALSA_DATA: data } }).text("data")).to.equal(data);
    }
  });

  it("names an empty directory of the literal name only if the intended one is missing", () => {
    mkdirSync("data\r");
    expect(intendedPath("data\r", "data")).to.equal("data\r");
    fill("data");
    expect(intendedPath("data\r", "data")).to.equal("data");
  });

  it("may name a new directory inside an existing one whose name ends with a CR", () => {
    fill("cluster\r/n1");
    expect(intendedPath("cluster\r/n2", "data")).to.equal("cluster\r/n2");
  });

  it("is resolved in every option of a node, but PEM text is not", async () => {
    const pem = "-----BEGIN CERTIFICATE-----\r\n";
    const files = { cert: "~/cert", key: '"key"', ca: "ca\r" };
    const backups = { directory: "~/backups", everyMs: 1_000, keep: 1 };
    const { options } = await completeOptions({ data: "~/x", backups, tls: { ...files, ca: pem }, peerTls: files });
    expect(options.data).to.equal(join(home, "x"));
    expect(options.backups).to.deep.equal({ ...backups, directory: join(home, "backups") });
    expect(options.peerTls).to.deep.equal({ cert: join(home, "cert"), key: "key", ca: "ca" });
    expect(options.tls).to.deep.equal({ ...options.peerTls, ca: pem });
  });

  it("is resolved in every setting that names a file or directory", () => {
    const paths = everySetting.filter(({ placeholder }) => /^(file|directory|destination)$/.test(placeholder ?? ""));
    expect(paths.length).to.be.above(10);
    for (const setting of paths) {
      const env = { [variableOf(setting)]: '"~/x"\r' };
      const file = { path: "balsa.json", entries: { [setting.name]: "~/x" } };
      for (const source of [{ env }, { file }])
        expect(resolveSettings([setting], { ...none, ...source }).text(setting.name)).to.equal(join(home, "x"));
    }
    const env = { BALSA_DATA: '"data' };
    expect(() => resolveSettings(serveSettings, { ...none, env })).to.throw(UsageError, /^BALSA_DATA: .*quotes/);
  });

  it("is no URL, in any option, setting or argument", async function () {
    this.timeout(30_000);
    mkdirSync("s3:/empty", { recursive: true });
    for (const given of ["s3://acme/x", '"gs://acme"', join("s3://acme", "x"), "file:///x", "s3://empty"])
      expect(() => intendedPath(given, "data"), given).to.throw(StartError, /^data: this is a URL/);
    for (const setting of everySetting.filter(({ type }) => type === "path" || type === "destination")) {
      const env = { [variableOf(setting)]: "gs://acme/x" };
      expect(() => resolveSettings([setting], { ...none, env }), setting.name).to.throw(UsageError, "URL");
    }
    fill("s3://acme/shop");
    const backups = { directory: "s3://acme/shop", everyMs: 1_000, keep: 1 };
    for (const options of [{ backups }, { tls: { cert: "s3://acme/c", key: "k" } }, { etcdClientCa: "https://a/ca" }])
      expect(messageOf(await failureOf(completeOptions({ data: "x", ...options })))).to.include("is a URL");
    const { code, stderr } = await runCli(["snapshot", "save", "s3://acme/a.balsa"]);
    expect([code, stderr]).to.eql([
      2,
      "balsa: file: this is a URL, and has to be the path of a local file or directory\n",
    ]);
  });

  it("is a bucket as the destination of auto, even beside a folder named like it", () => {
    fill("s3://acme/former");
    expect(checkBackups({ directory: "s3://acme/former" }).destination).to.equal("s3://acme/former");
  });

  it("is treated like other variables, which lose quotes and CR too", () => {
    const env = {
      BALSA_ID: '"n1"\r',
      BALSA_BOOTSTRAP: "true\r",
      BALSA_TICK_MS: "'20'",
      BALSA_PEER: '"http://a","http://b"\r',
      BALSA_ALLOWED_HOST: '"a,b"',
      BALSA_JOIN: "\r",
      BALSA_TLS_CERT: '""',
    };
    expect(Object.fromEntries(resolveSettings(serveSettings, { ...none, env }).entries()))
      .to.deep.include({ id: "n1", bootstrap: true, "tick-ms": 20, peer: ["http://a", "http://b"] })
      .and.deep.include({ "allowed-host": ["a", "b"] })
      .and.not.have.any.keys("join", "tls-cert");
  });

  it("is resolved in flags and arguments that are no settings, and in BALSA_CONFIG", async function () {
    this.timeout(30_000);
    expect(await runCli(["cert", "init", "--dir=~/certs\r"])).to.include({ code: 0 });
    expect(readdirSync(home)).to.deep.equal(["certs"]);
    expect((await runCli(["snapshot", "inspect", "~/missing"])).stderr).to.contain(join(home, "missing"));
    writeFileSync("balsa.json", '{"data": "~/missing"}');
    const { stderr } = await runCli(["doctor"], { env: { BALSA_CONFIG: '"~/balsa.json"\r' } });
    expect(stderr).to.contain(`${join(home, "missing")} cannot be read`);
  });
});
