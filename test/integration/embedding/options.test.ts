import { existsSync } from "node:fs";
import { readdir } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect } from "chai";
import { afterEach, beforeEach, describe, it } from "mocha";
import { checkAutoNames } from "../../../src/auto/check-options.ts";
import { checkClusterOptions, checkNodeOptions } from "../../../src/cluster/options/check-options.ts";
import type { ClusterOptions } from "../../../src/cluster/options/cluster-options.ts";
import type { StartOptions } from "../../../src/cluster/options/options.ts";
import { programCachesOf } from "../../../src/cluster/options/program-caches.ts";
import { startCluster, startNode } from "../../../src/index.ts";
import { openDataDirectory } from "../../../src/storage/directory/data-directory.ts";
import { temporaryDirectory } from "../../support/host/temporary.ts";
import { failureOf } from "../../support/until.ts";

/** Options as plain JavaScript passes them, without type checks. */
type Loose = Readonly<Record<string, unknown>>;

describe("the options of startNode", () => {
  const temporary = process.env["TMPDIR"];
  let directory: string;

  beforeEach(() => {
    directory = temporaryDirectory();
    process.env["TMPDIR"] = directory;
  });

  afterEach(() => {
    if (temporary === undefined) delete process.env["TMPDIR"];
    else process.env["TMPDIR"] = temporary;
  });

  async function errorOf(options: unknown): Promise<string> {
    const failure = await failureOf(startNode(options as StartOptions));
    expect(failure).to.include({ name: "StartError" });
    expect(await readdir(directory), "nothing is made").to.deep.equal([]);
    return (failure as Error).message;
  }

  it("are rejected when misspelt, with the right name", async () => {
    const meant: readonly (readonly [Loose, string])[] = [
      [{ tickMS: 50 }, "tickMs"],
      [{ data: "./d", dataDir: "./e" }, "data"],
      [{ dta: "./d" }, "data"],
      [{ dataDir: "./d" }, "data"],
      [{ path: "./d" }, "data"],
      [{ join: "http://127.0.0.1:8091" }, "begin"],
      [{ data: "./d", bootstrap: true }, "begin"],
      [{ peer: ["http://127.0.0.1:8091"] }, "peers"],
      [{ allowedHost: ["a.example"] }, "allowedHosts"],
      [{ ssl: {} }, "tls"],
      [{ peerTLS: {} }, "peerTls"],
      [{ "cors-origins": ["https://a.example"] }, "corsOrigins"],
    ];
    for (const [options, name] of meant) {
      const given = Object.keys(options).at(-1);
      expect(await errorOf(options)).to.contain(`startNode does not take ${given}. Did you mean ${name}?`);
    }
  });

  it("accept cache limits as whole numbers of bytes, and durations as numbers", async () => {
    for (const bounds of [
      { bytesMax: 1.5 },
      { bytesMax: "100MB" },
      { bytesMax: true },
      { ttlMs: "30s" },
      { timeoutMs: null },
    ])
      expect(await errorOf({ caches: { thumbnails: { load: () => "", ...bounds } } })).to.contain(
        `caches.thumbnails.${Object.keys(bounds)[0]} is`,
      );
  });

  it("are rejected when they request a protection that does not exist", async () => {
    for (const name of ["password", "token", "auth"]) {
      expect(await errorOf({ [name]: "secret" })).to.contain(`does not take ${name}, which would protect nothing`);
    }
  });

  it("are rejected when their value is of the wrong kind, each by its name", async () => {
    const wrong: StartOptions | Loose = {
      id: "no id",
      http: 8091,
      raft: "http://127.0.0.1:9091",
      data: "",
      begin: "bootstrap",
      peers: "http://127.0.0.1:8091",
      advertiseHttp: "somewhere",
      advertiseRaft: null,
      insecure: "false",
      allowedHosts: "a.example",
      corsOrigins: [/a/],
      valueBytesMax: "5mb",
      tickMs: 0.5,
      electionTimeoutTicks: Number.NaN,
      tls: true,
      peerTls: "node.pem",
      leaseReads: 1,
      historyBytesMax: -1,
      snapshotLogBytes: "",
      slowRequestMs: null,
      backups: "./backups",
      caches: new Map(),
      nodeToken: null,
      log: console,
      signal: new AbortController(),
    };
    for (const [name, value] of Object.entries(wrong)) {
      expect(await errorOf({ [name]: value })).to.match(new RegExp(`^${name} is .*, and has to be `));
    }
  });

  it("are rejected inside of begin too", async () => {
    expect(await errorOf({ begin: { kind: "boot" } })).to.match(
      /^begin is an object, and has to be \{ kind: "bootstrap"/,
    );
    expect(await errorOf({ begin: { kind: "join" } })).to.match(/^begin\.url is undefined, and has to be the URL/);
    const learner = { kind: "join", url: "http://127.0.0.1:1", learner: "no" };
    expect(await errorOf({ begin: learner })).to.contain('begin.learner is "no", and has to be true or false');
  });

  it("are rejected inside of tls too", async () => {
    const files = { cert: "node.pem", key: "node.key" };
    const wrong: readonly (readonly [Loose, string])[] = [
      [{ tls: { cert: "node.pem" } }, "tls.key is undefined, and has to be the path of a PEM file"],
      [{ tls: { ...files, mode: "on" } }, 'tls.mode is "on", and has to be "off" or "both" or "required"'],
      [{ tls: { ...files, requestCert: true } }, "tls does not take requestCert. It takes cert, key, ca, mode"],
      [{ tls: { ...files, ca: 7 } }, "tls.ca is 7, and has to be the path"],
      [{ peerTls: files }, "peerTls.ca is undefined, and has to be the path"],
      [{ tls: files }, "node.pem: there is no such file"],
    ];
    for (const [options, words] of wrong) expect(await errorOf(options)).to.contain(words);
  });

  it("are rejected when unknown, also inside of other options", async () => {
    const backups = { directory: "./backups", everyMs: 1_000, keep: 1 };
    const url = "http://127.0.0.1:1";
    const wrong: readonly (readonly [Loose, string])[] = [
      [{ colour: "blue" }, "startNode does not take colour. It takes id, http, "],
      [{ begin: { kind: "join", url, lerner: true } }, "begin does not take lerner. Did you mean learner?"],
      [{ begin: { kind: "bootstrap", url } }, 'begin with kind "bootstrap" does not take url'],
      [{ backups: { ...backups, restore: true } }, "backups does not take restore"],
      [{ backups: { ...backups, token: true } }, "Did you mean tokens?"],
      [{ backups: { ...backups, keep: 0 } }, "backups.keep is 0"],
      [{ backups: { ...backups, everyMs: undefined } }, "backups.everyMs is undefined"],
      [{ caches: { a: { load: () => "", ttlMS: 1 } } }, "caches.a does not take ttlMS. Did you mean ttlMs?"],
      [{ caches: { a: { ttlMs: 1 } } }, "caches.a.load is undefined"],
      [{ caches: { "": () => "" } }, 'caches has ""'],
    ];
    for (const [options, words] of wrong) expect(await errorOf(options)).to.contain(words);
  });

  it("are an object", async () => {
    for (const options of ["./data", null, ["./data"], Promise.resolve({}), new Map()]) {
      expect(await errorOf(options)).to.contain('startNode takes its options as an object, as { data: "./data" }');
    }
  });

  it("are rejected when data is undefined alongside begin, as with an unset variable", async () => {
    const failure = await errorOf({ data: process.env["NOT_SET"], begin: { kind: "bootstrap" } });
    expect(failure).to.contain("data is undefined, and has to be the path of a directory");
  });

  it("are rejected when data is undefined in production", async () => {
    const { NODE_ENV: before } = process.env;
    process.env["NODE_ENV"] = "production";
    try {
      expect(await errorOf({ data: undefined })).to.contain("data is undefined");
    } finally {
      if (before === undefined) delete process.env["NODE_ENV"];
      else process.env["NODE_ENV"] = before;
    }
  });

  it("are named as a program writes them in later errors", async () => {
    const outside = await failureOf(startNode({ http: "192.0.2.1:0" }));
    expect(String(outside)).to.contain('http is "192.0.2.1:0"').and.contain("set insecure: true");
    const empty = await failureOf(startNode({ data: join(directory, "empty") }));
    expect(String(empty)).to.contain('begin: { kind: "bootstrap" }').and.contain('begin: { kind: "join", url: ');
    for (const failure of [outside, empty]) expect(String(failure)).to.not.contain("--");
  });

  it("count as absent when undefined, and take numbers as text", async () => {
    const absent = { colour: undefined, http: undefined, data: undefined };
    const backups = { directory: join(directory, "backups"), everyMs: "3600000", keep: "2" };
    const options: Loose = { ...absent, tickMs: "50", valueBytesMax: "3", backups };
    await using node = await startNode(options);
    await node.ready();
    await node.client.put("a", "123");
    expect(await failureOf(node.client.put("a", "1234"))).to.include({ code: "VALUE_TOO_LARGE" });
    expect(checkNodeOptions(options).backups).to.include({ everyMs: 3_600_000, keep: 2 });
    const { caches = {} } = checkNodeOptions({ caches: { a: { load: () => "", ttlMs: "5" as never } } });
    expect(programCachesOf(caches)[0]).to.include({ ttlMs: 5 });
  });

  it("must not be inherited, which would lose the data directory", () => {
    class Settings {
      get data(): string {
        return "./data";
      }
      get directory(): string {
        return "./backups";
      }
    }
    expect(() => checkNodeOptions(new Settings())).to.throw("startNode cannot use data");
    expect(() => checkClusterOptions(Object.create({ nodes: 1 }))).to.throw("startCluster cannot use nodes");
    expect(() => checkAutoNames(Object.assign(new Settings(), { name: "shop" }))).to.throw("auto cannot use data");
    expect(() => checkAutoNames({ name: "shop", backups: new Settings() })).to.throw("backups cannot use directory");
  });

  it("may have a module's namespace as the caches, and as one of them", async () => {
    const moduleOf = (code: string): Promise<never> => import(`data:text/javascript,${code}`) as Promise<never>;
    const groups = await moduleOf("export const a = () => 'A'");
    const group = await moduleOf("export const load = () => 'A', ttlMs = 5");
    expect(programCachesOf(checkNodeOptions({ caches: groups }).caches ?? {})[0]).to.include({ name: "a" });
    expect(programCachesOf(checkNodeOptions({ caches: { a: group } }).caches ?? {})[0]).to.include({ ttlMs: 5 });
  });

  it("may leave out whether a node that joins is a learner, also for its next start", async () => {
    const data = join(directory, "n2");
    await using first = await startNode();
    await first.ready();
    const begin = { kind: "join", url: first.httpUrl } as unknown as NonNullable<StartOptions["begin"]>;
    await using second = await startNode({ id: "n2", data, begin });
    await second.ready();
    await second.close();
    expect((await openDataDirectory(data, { nodeId: "n2" })).identity?.begin).to.include({
      kind: "join",
      learner: false,
    });
  });
});

describe("the options of startCluster", () => {
  it("do not include a directory: what is in it would be removed", async () => {
    const data = join(tmpdir(), "balsa-never-made");
    const failure = await failureOf(startCluster({ data } as ClusterOptions));
    expect(failure).to.include({ name: "StartError" });
    expect(String(failure)).to.contain("startCluster does not take data: its nodes are in a temporary directory");
    expect(existsSync(data)).to.equal(false);
  });

  it("are rejected when misspelt or of the wrong kind, as those of a node", async () => {
    const rejected: readonly (readonly [unknown, string])[] = [
      [3, "startCluster takes its options as an object, as { nodes: 3 }, not 3"],
      [{ dir: "./d" }, "startCluster does not take dir"],
      [{ http: "127.0.0.1:0" }, "does not take http: it chooses one for each node"],
      [{ node: 5 }, "Did you mean nodes?"],
      [{ allowedHost: ["a"] }, "Did you mean allowedHosts?"],
      [{ insecure: "no" }, 'insecure is "no", and has to be true or false'],
      [{ log: "info" }, 'log is "info", and has to be a function'],
    ];
    for (const [options, words] of rejected) {
      const failure = await failureOf(startCluster(options as ClusterOptions));
      expect(failure).to.include({ name: "StartError" });
      expect(String(failure)).to.contain(words);
    }
    expect(String(await failureOf(startCluster({ nodes: "many" } as unknown as ClusterOptions)))).to.equal(
      'RangeError: a cluster has 1 to 9 nodes, not "many"',
    );
  });

  it("take numbers as text", () => {
    const options: Loose = { nodes: "3", tickMs: "20" };
    expect(checkClusterOptions(options)).to.eql({ nodes: 3, tickMs: 20 });
  });
});
