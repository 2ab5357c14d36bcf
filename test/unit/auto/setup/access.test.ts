import { readdir, stat, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { expect } from "chai";
import { beforeEach, describe, it } from "mocha";
import { InstanceDirectory } from "../../../../src/auto/directory.ts";
import { withAccess } from "../../../../src/auto/setup/access.ts";
import { completeSetup } from "../../../../src/auto/setup/complete.ts";
import { tokenAdvice } from "../../../../src/base/http/private-node.ts";
import { newSecret } from "../../../../src/base/tls/secret-credentials.ts";
import type { Variables } from "../../../../src/cluster/options/variables.ts";
import { temporaryDirectory } from "../../../support/host/temporary.ts";
import { failureOf } from "../../../support/until.ts";

describe("access to an app's node", () => {
  const itself = { peers: ["127.0.0.1:8091"], expect: 1 };
  const several = { peers: ["127.0.0.1:8091", "127.0.0.1:8093", "127.0.0.1:8095"] };
  const production = { NODE_ENV: "production" };
  let data = "";

  beforeEach(() => {
    data = temporaryDirectory();
  });

  async function accessOf(options: object, env: Variables = {}): Promise<string | undefined> {
    return withAccess(await completeSetup({ name: "shop", data, ...options }, env, data), env).access;
  }

  it("is private if it runs alone, or lists only itself", async () => {
    const named = { peers: ["localhost:8091"], expect: 1, http: "127.0.0.1:8091" };
    for (const options of [{}, { temporary: true }, { insecure: false, etcd: false }, itself, named])
      expect(await accessOf(options), JSON.stringify(options)).to.equal("private");
    expect(await accessOf(itself, production)).to.equal("private");
  });

  it("follows any setting about access", async () => {
    const tls = { cert: "node.crt", key: "node.key" };
    for (const setting of [{ secret: newSecret() }, { tls }, { tokens: "accepted" }, { insecure: true }])
      expect(await accessOf({ ...itself, ...setting }), Object.keys(setting).join()).to.equal(undefined);
  });

  it("lets a process that opens the node use the token of a sibling, as during a reload", async () => {
    expect(await accessOf({}, { BALSA_TOKENS: "off" })).to.equal("opened");
    expect(await accessOf({ ...itself, etcd: true })).to.equal("opened");
  });

  it("opens a temporary instance only by its option, which a 401 names", async () => {
    expect(await accessOf({ temporary: true }, { BALSA_TOKENS: "off" })).to.equal("private");
    expect(await accessOf({ temporary: true, tokens: "off" })).to.equal("opened");
    expect(tokenAdvice(data)).to.include('With temporary: true, pass tokens: "off"');
  });

  it("is open where there may be peers, and in production only by choice", async () => {
    const growing = [{ peers: "dns:localhost:8091" }, { peers: () => itself.peers }];
    const others = ["127.0.0.1:8093", "127.0.0.2:8091"].map((http) => ({ ...itself, http }));
    for (const options of [several, ...growing, ...others]) {
      expect(await accessOf(options)).to.equal(undefined);
      expect(String(await failureOf(accessOf(options, production)))).to.match(/StartError.*SECRET.*BALSA_TOKENS=off/);
      for (const setting of [{ secret: newSecret() }, { tokens: "off" }, { insecure: true }])
        expect(await accessOf({ ...options, ...setting }, production)).to.equal(undefined);
    }
  });

  it("has one token for processes that start together, which only its owner can read", async () => {
    const directory = await InstanceDirectory.open(data);
    expect(await directory.readToken()).to.equal(undefined);
    const tokens = await Promise.all(Array.from({ length: 8 }, () => directory.ensureToken()));
    expect([...new Set(tokens)]).to.eql([await directory.readToken()]);
    expect(tokens[0]).to.match(/^[\w-]{43}$/);
    expect(await readdir(join(data, "auto"))).to.eql(["token"]);
    if (process.platform !== "win32") expect((await stat(join(data, "auto", "token"))).mode & 0o777).to.equal(0o600);
  });

  it("never takes an empty file for the token", async () => {
    const directory = await InstanceDirectory.open(data);
    await writeFile(join(data, "auto", "token"), "\n");
    expect(String(await failureOf(directory.ensureToken()))).to.match(/StartError.*holds no token.*delete it/);
  });
});
