import { readdir, readFile, writeFile } from "node:fs/promises";
import { dirname, join } from "node:path";
import { expect } from "chai";
import { beforeEach, describe, it } from "mocha";
import { directoryStore } from "../../../src/auto/backups/destination.ts";
import { completeSetup } from "../../../src/auto/setup/complete.ts";
import { StartError } from "../../../src/base/errors/balsa-error.ts";
import { newSecret } from "../../../src/base/tls/secret-credentials.ts";
import { knownVariables } from "../../../src/cli/args/variables.ts";
import type { Variables } from "../../../src/cluster/options/variables.ts";
import { temporaryDirectory } from "../../support/host/temporary.ts";

describe("auto without peers", () => {
  const secret = newSecret();
  let cwd = "";
  const complete = (env: Variables, options: object = {}) => completeSetup({ name: "shop", ...options }, env, cwd);

  async function errorOf(env: Variables, options?: object): Promise<string> {
    const error = await complete(env, options).catch((cause: unknown) => cause);
    if (!(error instanceof StartError)) return expect.fail(`no StartError: ${JSON.stringify(error)}`);
    expect(await readdir(cwd)).to.eql([]);
    return error.message;
  }

  beforeEach(() => {
    cwd = temporaryDirectory();
  });

  const variables = {
    BALSA_PEER: '"dns:shop:8091"\r',
    BALSA_SECRET: `${secret}\n`,
    BALSA_DATA: "'/data/node'",
    BALSA_EXPECT: "5\r",
    BALSA_HTTP: "0.0.0.0:8091",
    BALSA_RAFT: "0.0.0.0:9091",
    BALSA_ADVERTISE_HTTP: "a:8091",
    BALSA_ADVERTISE_RAFT: "a:9091",
  };

  it("reads the variables of balsa serve, as an environment file leaves them", async () => {
    expect(knownVariables).to.include.members([...Object.keys(variables), "BALSA_SECRET_FILE"]);
    const { peers, cluster, node, isAlone } = await complete({ ...variables, NODE_ENV: "production" });
    expect([peers, cluster.expect, isAlone]).to.eql([{ kind: "dns", host: "shop", port: 8091 }, 5, undefined]);
    const addresses = { http: "0.0.0.0:8091", raft: "0.0.0.0:9091", advertiseHttp: "a:8091", advertiseRaft: "a:9091" };
    expect(node).to.eql({ secret: [secret], data: "/data/node", ...addresses });
  });

  it("prefers options, and does not read their variables", async () => {
    const env = { ...variables, BALSA_EXPECT: "2", BALSA_DATA: "", BALSA_SECRET: "wrong", BALSA_HTTP: "wrong" };
    const { cluster, node } = await complete(env, { expect: 3, data: "own", secret, http: "0.0.0.0:1" });
    expect({ ...cluster, ...node }).to.include({ expect: 3, data: "own", secret, http: "0.0.0.0:1" });
  });

  it("reads the grace period, unless the call has one", async () => {
    const env = { ...variables, BALSA_GRACE_PERIOD: "10s" };
    expect([(await complete(env)).graceMs, (await complete(env, { grace: 500 })).graceMs]).to.eql([10_000, 500]);
    expect(await errorOf({ BALSA_GRACE_PERIOD: "10" })).to.include("BALSA_GRACE_PERIOD is");
  });

  it("reads the audited prefixes, unless the call has some", async () => {
    const env = { ...variables, BALSA_AUDIT_PREFIX: "config/, flags/" };
    expect((await complete(env)).node.auditPrefixes).to.eql(["config/", "flags/"]);
    expect((await complete(env, { auditPrefixes: [] })).node.auditPrefixes).to.eql([]);
    expect(await errorOf({ BALSA_AUDIT_PREFIX: "a,,b" })).to.include("BALSA_AUDIT_PREFIX is");
    expect(await errorOf(variables, { auditPrefixes: "config/" })).to.include("auditPrefixes");
  });

  it("reads BALSA_NO_FOUND and BALSA_TOKENS, with and without the option peers", async () => {
    const env = { BALSA_PEER: "127.0.0.1:8091", BALSA_NO_FOUND: "true", BALSA_TOKENS: "accepted" };
    expect(knownVariables).to.include.members(Object.keys(env));
    for (const options of [{ expect: 1 }, { expect: 1, peers: ["127.0.0.1:8091"] }]) {
      const { cluster, node } = await complete(env, options);
      expect([cluster.found, node.tokens]).to.eql([false, "accepted"]);
      const own = await complete(env, { ...options, found: true, tokens: "off" });
      expect([own.cluster.found, own.node.tokens]).to.eql([true, "off"]);
      expect((await complete({ ...env, BALSA_NO_FOUND: "false" }, options)).cluster.found).to.equal(true);
      expect(await errorOf({ ...env, BALSA_NO_FOUND: "yes" }, options)).to.match(/^BALSA_NO_FOUND /);
      expect(await errorOf({ ...env, BALSA_TOKENS: "on" }, options)).to.match(/^BALSA_TOKENS /);
      expect(await errorOf({ ...env, BALSA_TOKENS: "required" }, options)).to.include("needs a secret");
      expect(await errorOf({ ...env, BALSA_SECRET: secret }, options)).to.match(/^BALSA_TOKENS .*secret/);
    }
  });

  describe("with the option peers", () => {
    const options = { peers: () => [] };

    it("takes the data, secret, grace and backups from the variables, but no addresses and no expect", async () => {
      const env = { ...variables, BALSA_PEER: "wrong", BALSA_GRACE_PERIOD: "10s", BALSA_BACKUP_DIR: cwd };
      const { node, cluster, peers, graceMs, backups } = await complete(env, options);
      expect(node).to.eql({ data: "/data/node", secret: [secret] });
      expect([cluster.expect, peers.kind, graceMs, backups?.destination]).to.eql([3, "function", 10_000, cwd]);
      expect(await errorOf({ BALSA_DATA: "" }, options)).to.include("BALSA_DATA is empty");
    });

    it("keeps the security that the call has chosen", async () => {
      const files = { cert: "node.crt", key: "node.key", ca: "ca.crt" };
      for (const chosen of [{ insecure: true }, { tls: files }, { peerTls: files }, { secret: newSecret() }])
        expect((await complete({ BALSA_SECRET: secret }, { ...options, ...chosen })).node).to.eql(chosen);
      expect((await complete(variables, { ...options, insecure: false })).node.secret).to.eql([secret]);
    });
  });

  it("takes no temporary directory in production, unless a destination restores", async () => {
    const env = { NODE_ENV: "production", BALSA_PEER: "dns:shop:8091" };
    const saving = { ...env, BALSA_BACKUP_DIR: cwd };
    for (const options of [{}, { data: undefined }, { peers: () => [] }]) {
      expect(await errorOf(env, options)).to.include("Set BALSA_DATA");
      expect(await errorOf({ ...saving, BALSA_BACKUP_RESTORE: "false" }, options)).to.include("Set BALSA_DATA");
      expect((await complete(saving, options)).node.data).to.equal(undefined);
    }
  });

  describe("with temporary", () => {
    it("ignores variables, platforms, and the options of a lasting cluster", async () => {
      const env = { ...variables, BALSA_BACKUP_DIR: "backups", KUBERNETES_SERVICE_HOST: "10.0.0.1" };
      const lasting = { peers: "dns:shop:8091", data: "own", backups: { required: true }, expect: 3, found: false };
      const addresses = { http: "0.0.0.0:1", raft: "0.0.0.0:2", advertiseHttp: "a:1", advertiseRaft: "a:2" };
      const checked = await complete(env, { ...lasting, ...addresses, reload: true, tickMs: 20, temporary: true });
      expect(checked.node).to.eql({ tickMs: 20, preloads: true });
      expect(checked.cluster).to.include({ expect: 1, found: true });
      expect([checked.isAlone, checked.backups, checked.reload]).to.eql([true, undefined, undefined]);
      expect(await readdir(cwd)).to.eql([]);
    });

    it("is rejected in production, and unless it is a boolean", async () => {
      expect(await errorOf({ NODE_ENV: "production" }, { temporary: true })).to.match(/temporary.*NODE_ENV/);
      expect(await errorOf({}, { temporary: "true" })).to.include("temporary is");
    });

    it("changes nothing if it is false", async () => {
      const env = { ...variables, NODE_ENV: "production" };
      expect(await complete(env, { temporary: false })).to.eql(await complete(env));
    });
  });

  describe("with backups", () => {
    const backupVariables = {
      BALSA_BACKUP_DIR: '"s3://acme/shop"\r',
      BALSA_BACKUP_EVERY: "6h",
      BALSA_BACKUP_KEEP: "3",
      BALSA_BACKUP_RECENT_BYTES: "2MiB",
      BALSA_BACKUP_TOKENS: "1",
      BALSA_BACKUP_RESTORE: "true",
    };
    const read = {
      destination: "s3://acme/shop",
      everyMs: 21_600_000,
      hasInterval: true,
      keep: 3,
      recentBytes: 2 ** 21,
      tokens: true,
    };

    it("reads each field that the call leaves out", async () => {
      expect(knownVariables).to.include.members(Object.keys(backupVariables));
      const env = { ...variables, ...backupVariables };
      expect((await complete(env)).backups).to.eql({ ...read, restore: true, continuous: true });
      const { backups } = await complete(
        { ...env, BALSA_BACKUP_KEEP: "wrong" },
        { backups: { keep: 9, restore: false } },
      );
      expect(backups).to.eql({ ...read, keep: 9, restore: false });
    });

    it("has restore, continuous and tokens by default only with peers or data, and false turns each off", async () => {
      const switchesOf = async (env: Variables): Promise<unknown[]> => {
        const { backups } = await complete({ BALSA_BACKUP_DIR: cwd, ...env });
        return [backups?.restore, backups?.continuous ?? false, backups?.tokens];
      };
      expect(await switchesOf(variables)).to.eql([true, true, true]);
      expect(await switchesOf({ ...variables, BALSA_BACKUP_TOKENS: "false" })).to.eql([true, true, false]);
      expect(await switchesOf({ ...variables, BALSA_BACKUP_CONTINUOUS: "false" })).to.eql([true, false, false]);
      expect(await switchesOf({ ...variables, BALSA_BACKUP_RESTORE: "0" })).to.eql([false, false, false]);
      expect(await switchesOf({ BALSA_DATA: "own" })).to.eql([true, true, true]);
      expect(await switchesOf({})).to.eql([false, false, false]);
      expect(await switchesOf({ BALSA_BACKUP_RESTORE: "true" })).to.eql([true, false, false]);
    });

    it("prefers the call's store, and does not count the default as an interval", async () => {
      const store = directoryStore(cwd);
      const { backups } = await complete({ ...variables, BALSA_BACKUP_DIR: "gs://acme" }, { backups: { store } });
      expect(backups).to.include({ destination: store, hasInterval: false, recentBytes: 2 ** 30 });
    });

    it("saves none without a destination if it runs alone", async () => {
      expect(await errorOf({}, { backups: { restore: "yes" } })).to.include("backups.restore is");
      expect(await errorOf({}, { backups: { dir: "b" } })).to.include("backups does not take dir");
      const { backups, isAlone, skipsBackups } = await complete({}, { backups: { restore: true, recentBytes: 0 } });
      expect([backups, isAlone, skipsBackups]).to.eql([undefined, true, true]);
      expect((await complete({})).skipsBackups).to.equal(false);
    });

    it("takes `required` only with restore and a destination, even if it runs alone", async () => {
      const required = { BALSA_BACKUP_REQUIRED: "true" };
      const env = { ...backupVariables, ...required };
      expect(knownVariables).to.include.members(Object.keys(required));
      expect(await errorOf(env, { backups: { restore: false } })).to.include("needs backups.restore");
      expect(await errorOf(env, { backups: { required: "yes" } })).to.include("backups.required is");
      expect(await errorOf({ ...env, BALSA_BACKUP_REQUIRED: "yes" })).to.match(/^BALSA_BACKUP_REQUIRED /);
      expect(await errorOf(required)).to.include("set BALSA_BACKUP_DIR");
      expect(await errorOf(required, { backups: { restore: true } })).to.include("set BALSA_BACKUP_DIR");
      expect((await complete(env)).backups).to.include({ required: true });
      expect((await complete(env, { backups: { required: false } })).backups).to.not.have.property("required");
      expect((await complete({}, { backups: { restore: true, required: false } })).skipsBackups).to.equal(true);
    });

    it("takes `continuous` only with restore, and needs no destination for it if it runs alone", async () => {
      const continuous = { BALSA_BACKUP_CONTINUOUS: "true" };
      const env = { ...backupVariables, ...continuous };
      expect(knownVariables).to.include.members(Object.keys(continuous));
      expect(await errorOf(env, { backups: { restore: false } })).to.include("needs backups.restore");
      expect(await errorOf(continuous)).to.include("needs backups.restore");
      expect(await errorOf(env, { backups: { continuous: "yes" } })).to.include("backups.continuous is");
      expect(await errorOf({ ...env, BALSA_BACKUP_CONTINUOUS: "yes" })).to.match(/^BALSA_BACKUP_CONTINUOUS /);
      expect((await complete(env)).backups).to.include({ continuous: true });
      expect((await complete(env, { backups: { continuous: false } })).backups).to.not.have.property("continuous");
      expect((await complete({}, { backups: { restore: true, continuous: true } })).skipsBackups).to.equal(true);
    });

    it("needs a destination if it has peers", async () => {
      expect(await errorOf(variables, { backups: { restore: true } })).to.include("set BALSA_BACKUP_DIR");
      expect(await errorOf({ ...variables, BALSA_BACKUP_RESTORE: "1" })).to.include("set BALSA_BACKUP_DIR");
      expect((await complete({ ...variables, BALSA_BACKUP_KEEP: "3" })).backups).to.equal(undefined);
    });

    it("names an invalid variable", async () => {
      const invalid = { DIR: "gs://acme", EVERY: "5", KEEP: "0", RECENT_BYTES: "1G", TOKENS: "yes", RESTORE: "yes" };
      for (const [name, value] of Object.entries(invalid)) {
        const variable = `BALSA_BACKUP_${name}`;
        expect(await errorOf({ ...backupVariables, [variable]: value })).to.match(new RegExp(`^${variable} `));
      }
    });
  });

  it("reads a secret from a file in UTF-16", async () => {
    const file = join(cwd, "balsa.secret");
    await writeFile(file, `\ufeff${secret}\r\n`, "utf16le");
    expect((await complete({ BALSA_SECRET_FILE: file })).node.secret).to.eql([secret]);
  });

  it("takes empty variables as unset, except a cluster's directory", async () => {
    for (const empty of ["", '""\r'])
      expect(await errorOf({ ...variables, BALSA_DATA: empty })).to.include("BALSA_DATA is empty");
    const env = Object.fromEntries([...Object.keys(variables), "BALSA_SECRET_FILE"].map((name) => [name, ""]));
    expect(await errorOf({ ...env, NODE_ENV: "production" })).to.include("has no peers");
    expect(await complete(env)).to.include({ isAlone: true });
  });

  it("rejects invalid variables by name, without showing a secret", async () => {
    for (const name of [...Object.keys(variables), "BALSA_SECRET_FILE"]) {
      const invalid = name === "BALSA_DATA" ? "$HOME/data" : `${secret}x`;
      expect(await errorOf({ [name]: invalid }))
        .to.include(name)
        .and.not.include(secret);
    }
    expect(await errorOf({ BALSA_PEER: "a:1,,b:1" })).to.include("BALSA_PEER is");
    expect(await errorOf({ BALSA_EXPECT: "2" })).to.include("1, 3 or 5");
  });

  it("does not run alone where there may be replicas", async () => {
    for (const [name, value, sign = name] of [
      ["NODE_ENV", "production\r"],
      ["KUBERNETES_SERVICE_HOST", "kubernetes"],
      ["ECS_CONTAINER_METADATA_URI_V4", "set"],
      ["AWS_EXECUTION_ENV", "AWS_ECS_FARGATE"],
      ["K_SERVICE", "shop"],
      ["FLY_APP_NAME", "shop"],
      ["DYNO", "web.1"],
      ["RENDER", "true"],
      ["BALSA_PEERS", "a:8091,b:8091"],
      ["BALSA_EXPECT", "3", "expect is 3"],
      ["BALSA_HTTP", "0.0.0.0:8091", "outside loopback"],
    ] as const)
      expect(await errorOf({ [name]: value }))
        .to.include(sign)
        .and.include("BALSA_PEER");
    expect(await errorOf({ BALSA_PEER: "", BALSA_SECRET: secret })).to.include("BALSA_PEER is empty");
    expect(await errorOf({}, { expect: "3" })).to.include("expect is 3");
    expect(await errorOf({ NODE_ENV: "production" }, { peer: "dns:shop:8091" })).to.include("Did you mean peers?");
    expect(await errorOf({}, { expect: 5 })).to.include("expect is 5");
    expect(await errorOf({ NODE_ENV: "production" }, { expect: 1 })).to.include("lists itself");
  });

  it("creates nothing for invalid options", async () => {
    expect(await errorOf({}, { name: "" })).to.include("name is");
    expect(await errorOf({}, { expect: 2 })).to.include("1, 3 or 5");
  });

  it("uses .balsa only when it runs alone without a directory", async () => {
    expect((await complete({ BALSA_PEER: "127.0.0.1:8091", BALSA_EXPECT: "1", DYNO: "1" })).node.data).to.equal(
      undefined,
    );
    expect((await complete({ BALSA_DATA: "own" })).node.data).to.equal("own");
    expect(await readdir(cwd)).to.eql([]);
    const { node, cluster, isAlone } = await complete({ NODE_ENV: "development" });
    expect([node.data, cluster.expect, isAlone]).to.eql([join(cwd, ".balsa", "shop"), 1, true]);
    expect(await readFile(join(cwd, ".balsa", ".gitignore"), "utf8")).to.equal("*\n");
  });

  it("saves the backups of tests under another name, unless their directory is given", async () => {
    const options = { backups: { directory: "backups", restore: true } };
    expect((await complete({ NODE_ENV: "test" }, options)).backups?.name).to.equal("shop.test");
    expect((await complete({ NODE_ENV: "test", BALSA_DATA: "own" }, options)).backups?.name).to.equal(undefined);
    expect((await complete({}, options)).backups?.name).to.equal(undefined);
  });

  it("gives every name its own folder inside .balsa", async () => {
    const names = ["..", ".", "../x", "/x", "a/b", "a\\b", "a_b", ".gitignore", "a ", '"a"', "店".repeat(128)];
    const paths = await Promise.all(names.map(async (name) => (await complete({}, { name })).node.data ?? ""));
    expect(new Set(paths).size).to.equal(names.length);
    for (const path of paths) {
      expect(dirname(path)).to.equal(join(cwd, ".balsa"));
      expect(path).to.match(/[\\/]\w[\w-]{0,200}$/);
    }
  });
});
