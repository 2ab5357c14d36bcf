import { X509Certificate } from "node:crypto";
import { expect } from "chai";
import { describe, it } from "mocha";
import { withoutSecrets } from "../../../../src/base/errors/secret.ts";
import { isTrustedBy } from "../../../../src/base/tls/chain.ts";
import { parseSecrets } from "../../../../src/base/tls/cluster-secret.ts";
import type { Credentials } from "../../../../src/base/tls/credentials.ts";
import { certificatesIn } from "../../../../src/base/tls/node-callers.ts";
import { deriveCaKey, newSecret, SecretCredentials, secretCaPem } from "../../../../src/base/tls/secret-credentials.ts";
import { trialFaultOf } from "../../../../src/base/tls/trial-handshake.ts";
import { NodeCredentials } from "../../../../src/cluster/host/node-credentials.ts";
import { fakeClocks } from "../../../support/fake-clock.ts";

const secret = "balsa-secret-000102030405060708090a0b0c0d0e0f101112131415161718191a1b1c1d1e1f";
const other = `balsa-secret-${"ab".repeat(32)}`;
const dayMs = 86_400_000;
const node = { id: "n1", hosts: ["n1.example"] };

describe("the text of a secret", () => {
  it("is new each time, and has 256 bits", () => {
    const made = newSecret();
    expect(made)
      .to.match(/^balsa-secret-[0-9a-f]{64}$/)
      .and.not.equal(newSecret());
  });

  it("may be in upper case, and may list secrets in their order", () => {
    const forms = [[other, secret], `${other},${secret}`, `\ufeff ${other.toUpperCase()}\r\n\r\n${secret}\n${other}`];
    for (const form of forms) expect(parseSecrets(form)).to.deep.equal([other, secret]);
  });

  it("is rejected in any other format, by an error without the value", () => {
    const hex = secret.slice(-64);
    const tooMany = Array.from({ length: 9 }, newSecret);
    const texts = ["", " ", "hunter2", hex, secret.slice(0, -1), `${secret}0`, `${secret} # prod`];
    for (const value of [...texts, [], [secret, undefined], [secret, ""], null, Buffer.from(secret), tooMany]) {
      expect(() => parseSecrets(value))
        .to.throw(RangeError, /secret/)
        .with.property("message")
        .that.does.not.match(/hunter2|0102030405/);
    }
  });

  it("is hidden in messages, also when it is cut off", () => {
    for (const given of [secret, secret.toUpperCase(), secret.slice(0, 30)])
      expect(withoutSecrets(`no file ${given}: why`)).to.equal("no file balsa-secret-…: why");
    expect(withoutSecrets("./balsa-secret-production")).to.equal("./balsa-secret-production");
  });
});

describe("the CA of a secret", () => {
  // Computed with Python's hmac and the openssl command. Releases with another result cannot form a cluster.
  it("has a fixed key and name", async () => {
    const { d = "" } = deriveCaKey(secret).export({ format: "jwk" });
    expect(Buffer.from(d, "base64url").toString("hex")).to.equal(
      "160b070b1d3c68ef0dc5cc659ee0f28091b21dceac4e24c2f4d06fc6d28f4f81",
    );
    const ca = new X509Certificate(await secretCaPem(secret));
    expect(ca.subject).to.equal("CN=Balsa cluster CA bd41f57be2a59df1");
    expect(ca.checkPrivateKey(deriveCaKey(secret))).to.equal(true);
  });

  it("verifies what other holders issue with the first secret of their list, and nothing else", async () => {
    const leaf = new X509Certificate((await SecretCredentials.issue([secret, other], node)).newest.cert);
    const trusts = async (list: readonly string[]): Promise<boolean> =>
      isTrustedBy(certificatesIn(await secretCaPem(list)), leaf, []);
    expect(await Promise.all([[secret], [other, secret], [other]].map(trusts))).to.deep.equal([true, true, false]);
  });

  it("gives an admin a certificate that no server can use", async () => {
    const { cert, key } = (await SecretCredentials.issue(secret, "admin")).newest;
    const trial = { cert, key, ca: await secretCaPem(secret) };
    expect(await trialFaultOf(trial, ["client"])).to.equal(undefined);
    expect(await trialFaultOf(trial, ["server"])).to.contain("is one for clients");
  });
});

describe("a certificate from a secret", () => {
  const clock = fakeClocks();
  const options = { id: "n1", http: "127.0.0.5:0", advertiseHttp: "N1.example:8091", secret, log: () => undefined };

  it("names the node and its hosts, and allows for clock skew", async () => {
    const tls = (await NodeCredentials.read({ ...options, allowedHosts: ["shop.internal:8091", "no host"] })).of(
      "http",
    );
    if (tls.mode !== "required") expect.fail(tls.mode);
    const leaf = new X509Certificate(tls.credentials.cert);
    const names = [
      "URI:balsa://node/n1",
      "DNS:n1.example",
      "DNS:shop.internal",
      "DNS:localhost",
      "IP Address:127.0.0.5",
    ];
    expect(leaf.subjectAltName?.split(", ")).to.include.members(names);
    expect(Date.parse(leaf.validFrom)).to.be.below(Date.now() - 6 * dayMs);
    expect(Date.parse(leaf.validTo)).to.be.above(Date.now() + 80 * dayMs);
  });

  it("is renewed for both ports once the clock has moved by a day, in either direction", async () => {
    const now = Date.now.bind(Date);
    const timers = clock();
    const credentials = await NodeCredentials.read({ ...options, allowedHosts: [] });
    let onRenewed: (port: string, renewed: Credentials) => void = () => undefined;
    credentials.watch((port, renewed) => onRenewed(port, renewed));
    try {
      for (const shiftMs of [100 * dayMs, -100 * dayMs]) {
        Date.now = () => now() + shiftMs;
        const byPort = new Map<string, Credentials>();
        await new Promise<void>((resolve) => {
          onRenewed = (port, renewed) => {
            if (byPort.set(port, renewed).size === 2) resolve();
          };
          timers.tick(60_000);
        });
        const { validFrom, validTo } = new X509Certificate(byPort.get("peer")?.cert ?? "");
        expect(Date.now()).to.be.within(Date.parse(validFrom), Date.parse(validTo));
        expect(credentials.of("http")).to.deep.equal({ mode: "required", credentials: byPort.get("http") });
      }
    } finally {
      Date.now = now;
      credentials.close();
    }
    expect(timers.countTimers()).to.equal(0);
  });
});
