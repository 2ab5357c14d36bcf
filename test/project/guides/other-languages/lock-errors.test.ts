/**
 * @module
 * Checks what the guide's Python lock prints when it cannot use a node with TLS and tokens.
 */

import { writeFile } from "node:fs/promises";
import { join } from "node:path";
import { expect } from "chai";
import { after, before, describe, it } from "mocha";
import { Child } from "../../../../scripts/stage/child.ts";
import { freePortRange } from "../../../../scripts/stage/ports.ts";
import { type BalsaNode, startNode } from "../../../../src/index.ts";
import { callCli } from "../../../support/cluster/call-cli.ts";
import { temporaryDirectory } from "../../../support/host/temporary.ts";
import { leakIn } from "../../../support/secrets.ts";
import { lockSource, needPython } from "./support.ts";

/** Takes the lock once. Time passes only in pauses, of which five use up the ttl, and in a stall of the holder. */
const program = `
import json, sys, types, balsa_lock
nodes, token, stall = json.load(sys.stdin)
pauses = []
balsa_lock.time = types.SimpleNamespace(monotonic=lambda: 0, time=lambda: 200 * len(pauses), sleep=pauses.append)
with balsa_lock.lock(nodes, "nightly", ttl=1000, token=token):
    print("held")
    pauses += [0] * stall`;

interface Attempt {
  readonly nodes?: readonly string[];
  readonly given?: string;
  readonly hasCa?: boolean;
  /** How many pauses the holder takes. */
  readonly stall?: number;
}

describe("the errors of the guide's Python lock", function () {
  this.timeout(60_000);
  let cwd: string | undefined;
  let node: BalsaNode | undefined;
  let url: string;
  let unusedUrl: string;
  let token: string;

  before(async function () {
    needPython(this);
    cwd = temporaryDirectory();
    const secret = String((await callCli(["secret"])).stdout).trim();
    await writeFile(join(cwd, "ca.crt"), (await callCli(["cert", "ca"], { env: { BALSA_SECRET: secret } })).stdout);
    await writeFile(join(cwd, "balsa_lock.py"), lockSource);
    node = await startNode({ secret });
    await node.ready();
    url = node.httpUrl;
    unusedUrl = `https://127.0.0.1:${await freePortRange(1)}`;
    ({ token } = await node.client.tokens.create("report", { read: ["balsa/lock/"], write: ["balsa/lock/"] }));
  });

  after(async () => {
    await node?.close();
  });

  /** Returns all that Python has printed, which must have no part of the token. */
  async function outputOf({ nodes = [url], given = token, hasCa = true, stall = 0 }: Attempt): Promise<string> {
    const env = { PATH: process.env["PATH"], PYTHONUTF8: "1", ...(hasCa ? { SSL_CERT_FILE: "ca.crt" } : {}) };
    const python = new Child("python3", ["-c", program], { cwd: cwd ?? "", env });
    const { stdout, stderr } = await python.finish(Buffer.from(JSON.stringify([nodes, given, stall])));
    expect(leakIn(stdout + stderr, { given, secret: token })).to.equal(undefined);
    return stdout + stderr;
  }

  it("are none with SSL_CERT_FILE, and a token as read from its file", async () => {
    expect(await outputOf({ given: `${token}\r\n` })).to.equal("held\n");
  });

  it("name a missing CA", async () => {
    expect(await outputOf({ hasCa: false })).to.match(/CERTIFICATE_VERIFY_FAILED.*direct cause.*LockLost: nightly/s);
  });

  it("name a wrong address", async () => {
    expect(await outputOf({ nodes: [unusedUrl] })).to.match(/Connection refused.*direct cause.*LockLost: nightly/s);
  });

  it("name a wrong token", async () => {
    expect(await outputOf({ given: `${token}x` })).to.include("HTTP Error 401");
  });

  it("do not blame an error that a later request has overcome", async () => {
    const output = await outputOf({ nodes: [unusedUrl, url], stall: 5 });
    expect(output).to.match(/^held\n.*LockLost: nightly\n$/s);
    expect(output).not.to.include("refused");
  });

  for (const character of ["\n", "\r", "\n ", "\0", "é", "€"]) {
    it(`reject a token with ${JSON.stringify(character)} inside, and do not print it`, async () => {
      const given = token.slice(0, 20) + character + token.slice(20);
      expect(await outputOf({ given })).to.match(/\nValueError: the token has an invalid character\n$/);
    });
  }
});
