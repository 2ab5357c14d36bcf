import { expect } from "chai";
import { checkAutoOptions, type SetupWithPeers } from "../../../src/auto/check-options.ts";
import { resolveSettings, type Settings } from "../../../src/cli/args/resolve.ts";
import { serveSettings } from "../../../src/cli/args/settings.ts";
import { autoOptionsOf, nodeOptionsOf } from "../../../src/cli/serve/serve-options.ts";
import { StartError } from "../../../src/index.ts";

const peers = ["127.0.0.1:8091", "127.0.0.1:8093", "127.0.0.1:8095"];
const outside = ["10.0.0.1:8091", "10.0.0.2:8091", "10.0.0.3:8091"];
const secret = `balsa-secret-${"ab".repeat(32)}`;
const check = (options: object) => checkAutoOptions({ name: "shop", peers, ...options });

describe("the options of auto", () => {
  it("have defaults, and pass the others on to the node", () => {
    expect(check({ tickMs: 20, secret: undefined })).to.eql({
      cluster: { name: "shop", expect: 3, dropAfterMs: 30_000, found: true, standbys: 5 },
      handOver: true,
      peers: { kind: "list", addresses: peers },
      node: { tickMs: 20 },
    });
  });

  it("take numbers as text, and skip unknown options that are undefined", () => {
    const { cluster, node } = check({ expect: "1", standbys: "0", tickMs: "20", colour: undefined });
    expect({ ...cluster, ...node }).to.include({ expect: 1, standbys: 0, tickMs: 20 });
  });

  it("have IPv6 addresses in canonical form", () => {
    const long = "[0:0:0:0:0:0:0:1]:8091";
    const checked = check({ peers: [long], expect: 1, http: long, advertiseHttp: "[FD00:0::01]:1" });
    expect(checked.peers).to.eql({ kind: "list", addresses: ["[::1]:8091"] });
    expect(checked.node).to.eql({ http: "[::1]:8091", advertiseHttp: "[fd00::1]:1" });
  });

  it("allow addresses outside loopback with a secret, certificates, or insecure", () => {
    const files = { cert: "node.crt", key: "node.key", ca: "ca.crt" };
    for (const options of [{ secret }, { insecure: true }, { tls: files, peerTls: files, tokens: "required" }])
      expect(check({ peers: outside, ...options }).node).to.eql(options);
  });

  const rejected: readonly (readonly [options: object, message: string])[] = [
    [{ id: "n1" }, "auto does not take id"],
    [{ begin: { kind: "bootstrap" } }, "auto does not take begin"],
    [{ standbys: 6 }, "standbys is 6"],
    [{ handOver: "no" }, "handOver is"],
    [{ name: "" }, "name is"],
    [{ name: undefined }, "name is undefined"],
    [{ expect: 2 }, "1, 3 or 5"],
    [{ expect: "three" }, "1, 3 or 5"],
    [{ standbys: "" }, "standbys is"],
    [{ dropAftr: "1m" }, "Did you mean dropAfter?"],
    [{ colour: "blue" }, "auto does not take colour. It takes name, peers"],
    [{ expect: 5 }, "peers lists 3 of the 5"],
    [{ peers: [peers[0], peers[0], peers[1]] }, "peers lists 2 of the 3"],
    [{ peers: undefined }, "peers is undefined"],
    [{ peers: "shop.internal:8091" }, "dns:shop.internal:8091"],
    [{ peers: "dns:shop.internal:70000" }, "peers is"],
    [{ peers: [...peers, "shop"] }, "not host:port"],
    [{ dropAfter: "30" }, "dropAfter is"],
    [{ dropAfter: "0s" }, "dropAfter is"],
    [{ grace: "10" }, "grace is"],
    [{ grace: 0 }, "grace is"],
    [{ found: "false" }, "found is"],
    [{ secret: "hunter2" }, "balsa secret"],
    [{ tickMs: 1 }, "tickMs is"],
    [{ dataDir: "./data" }, "auto does not take dataDir"],
    [{ tokens: "required" }, "needs a secret"],
    [{ peers: outside }, "outside loopback"],
    [{ peers: "dns:shop.internal:8091", http: "0.0.0.0:8091" }, "outside loopback"],
  ];
  for (const [options, message] of rejected) {
    it(`reject ${JSON.stringify(Object.entries(options))}`, () => {
      expect(() => check(options)).to.throw(StartError, message);
    });
  }
});

describe("the flags of --auto", () => {
  const settingsOf = (flags: Readonly<Record<string, unknown>>): Settings =>
    resolveSettings(serveSettings, { flags: { data: "./none", ...flags }, env: {}, file: undefined });
  const optionsOf = (flags: Readonly<Record<string, unknown>>): SetupWithPeers => {
    const settings = settingsOf({ auto: "shop", peer: ["dns:shop:8091"], ...flags });
    return autoOptionsOf(settings, settings, () => undefined);
  };

  it("become its options", () => {
    const { cluster, peers: source } = checkAutoOptions(
      optionsOf({ expect: "5", dropAfter: "2m", noFound: true, standbys: "0" }),
    );
    expect(cluster).to.eql({ name: "shop", expect: 5, dropAfterMs: 120_000, found: false, standbys: 0 });
    expect(source).to.eql({ kind: "dns", host: "shop", port: 8091 });
  });

  it("take a bucket, and tell a given interval from the default", () => {
    const backupsOf = (flags: object) =>
      checkAutoOptions(optionsOf({ backupDir: "s3://acme/shop/", ...flags })).backups;
    expect(backupsOf({})).to.include({ destination: "s3://acme/shop", everyMs: 86_400_000, hasInterval: false });
    expect(backupsOf({ backupEvery: "1d" })).to.include({ everyMs: 86_400_000, hasInterval: true });
    expect(() => backupsOf({ backupDir: "gs://acme" })).to.throw("--backup-dir takes a directory or s3://");
  });

  it("are needed for a bucket", () => {
    const backupsOf = (backupDir: string) =>
      nodeOptionsOf(settingsOf({ id: "n1", bootstrap: true, backupDir }), () => undefined).backups;
    expect(backupsOf("b")).to.eql({ directory: "b", everyMs: 86_400_000, keep: 7 });
    expect(() => backupsOf("s3://acme/shop")).to.throw("--backup-dir takes s3:// only with --auto");
  });

  it("take a budget for recent states, which needs --auto", () => {
    const flags = { backupDir: "b", backupRecentBytes: "2MiB" };
    expect(optionsOf(flags).backups).to.include({ recentBytes: 2 ** 21 });
    expect(() => nodeOptionsOf(settingsOf(flags), () => undefined)).to.throw("--backup-recent-bytes can only be used");
  });

  it("take --backup-continuous, which needs --backup-restore", () => {
    const flags = { backupDir: "b", backupContinuous: true };
    expect(optionsOf({ ...flags, backupRestore: true }).backups).to.include({ continuous: true });
    expect(() => optionsOf({ ...flags, backupRestore: "false" })).to.throw(
      "--backup-continuous needs --backup-restore",
    );
  });

  it("exclude those of a node with fixed members", () => {
    expect(() => optionsOf({ bootstrap: true })).to.throw("--bootstrap cannot be used with --auto");
    expect(() => optionsOf({ peer: undefined })).to.throw("--auto needs --peer");
    expect(() => optionsOf({ expect: "4" })).to.throw("--expect: 4");
    expect(() => nodeOptionsOf(settingsOf({ expect: "3" }), () => undefined)).to.throw("only be used with --auto");
  });
});
