import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect } from "chai";
import { before, describe, it } from "mocha";
import { type CliOptions, runCli } from "../../support/cluster/run-cli.ts";
import { temporaryDirectory } from "../../support/host/temporary.ts";
import { leakIn, type Secret, secrets } from "../../support/secrets.ts";

describe("a secret in the wrong place of a command", function () {
  this.timeout(60_000);
  const { token, pem, body, base64, url } = secrets;
  const password = { given: "Tr0ub4dor&3", secret: "Tr0ub4dor&3" };
  const get = ["get", "a", "--endpoints", "127.0.0.1:1"];
  let directory = "";

  before(() => {
    directory = temporaryDirectory();
  });

  async function expectHidden(secret: Secret, args: readonly string[], options?: CliOptions): Promise<void> {
    const { code, stdout, stderr } = await runCli(args, options);
    expect(code, stderr).to.be.oneOf([1, 2]);
    expect(stderr).to.match(/^balsa: /);
    expect(leakIn(`${stdout.toString()}${stderr}`, secret), stderr).to.equal(undefined);
  }

  it("is not repeated when it is given as a path", async () => {
    const serve = ["serve", "--id", "n1", "--bootstrap", "--data", join(directory, "n1")];
    const ports = ["--http", "127.0.0.1:0", "--raft", "127.0.0.1:0"];
    await Promise.all([
      expectHidden(password, [...get, "--token-file", password.given]),
      expectHidden(pem, get, { env: { BALSA_TLS_CA: pem.given } }),
      expectHidden(base64, [...serve, ...ports, "--tls-cert", base64.given, "--tls-key", base64.given]),
      expectHidden(token, [...get, "--config", token.given]),
      expectHidden(body, ["doctor", "--data", body.given]),
    ]);
  });

  it("is not repeated in usage errors", async () => {
    await Promise.all([
      expectHidden(pem, [...get, pem.given]),
      expectHidden(token, [...get, "--level", token.given]),
      expectHidden(url, ["get", "a", "--endpoints", url.given]),
    ]);
  });

  it("is not quoted from a file that is not JSON", async () => {
    const file = join(directory, "local-access.json");
    writeFileSync(file, token.given);
    await Promise.all([
      expectHidden(token, [...get, "--config", file]),
      expectHidden(token, ["token", "list", "--data", directory]),
    ]);
  });
});
