import { expect } from "chai";
import { describe, it } from "mocha";
import { pathForMessage, quoted, withoutSecrets } from "../../../../src/base/errors/secret.ts";
import { leakIn, secrets, seededBytes } from "../../../support/secrets.ts";

describe("secrets in messages", () => {
  it("are removed in every form, even when quoted or shortened, and JSON stays valid", () => {
    for (const [name, each] of Object.entries(secrets)) {
      const message = `cannot open '/srv/application/current/${each.given}' or\n${JSON.stringify(each.given)}: sorry`;
      expect(leakIn(withoutSecrets(message), each), name).to.equal(undefined);
      expect(leakIn(quoted(each.given, 20), each), name).to.equal(undefined);
      const line = JSON.parse(withoutSecrets(JSON.stringify({ message, other: `\u001b${each.given}` })));
      expect(leakIn(JSON.stringify(line), each), name).to.equal(undefined);
      expect(line.message, name).to.match(/^cannot open .*: sorry$/s);
    }
  });

  it("are recognized in 32 random bytes", () => {
    for (let seed = 0; seed < 500; seed++) {
      for (const encoding of ["base64", "base64url"] as const) {
        expect(withoutSecrets(seededBytes(seed).toString(encoding))).to.equal("[hidden: may be a secret]");
      }
    }
  });

  it("are removed from URLs, which keep their host", () => {
    expect(withoutSecrets("at http://ops:p@ss@db:8091/a, sorry")).to.equal("at http://…@db:8091/a, sorry");
    expect(withoutSecrets("at https://abcdef@db/")).to.equal("at https://…@db/");
    expect(withoutSecrets("at ops:hunter2@db:8091")).to.equal("at ops:…@db:8091");
    expect(withoutSecrets("at http://db/?a=1&access_token=abc&b=2")).to.equal("at http://db/?a=1&access_token=…&b=2");
  });

  it("are removed from paths and keys, which keep their plain directories", () => {
    const id = "kF3x9LmQ2aZp7TbW1cYv8NdR4eUs";
    expect(withoutSecrets(`GET /key/users/${id}/profile`)).to.equal("GET /key/users/[hidden: may be a secret]");
    expect(quoted(`users/${id}/profile`, 100)).to.equal('"users/[hidden: may be a secret]"');
  });

  it("are not confused with paths, names, addresses and ids", () => {
    const harmless = [
      "/tmp/balsa-cli-A1bC2d/n1/log/segments/0000000000000001.segment",
      "/Users/Bob/Projects/MyApp/Data/Node1/state/CURRENT",
      "/var/folders/zz/zyxvpxvq6csfxvn_n0000000000000/T/balsa-x",
      `/var/lib/docker/volumes/${seededBytes(3).toString("hex")}/_data`,
      "/var/lib/kubelet/pods/3f2b8c1e-9d4a-4e7b-a1c5-6f0d2e8b7a94/volumes",
      `cluster ${seededBytes(4).toString("hex", 0, 16)}`,
      "BALSA_ELECTION_TIMEOUT_TICKS_OF_THE_SECOND_NODE balsa_certificate_expiry_time_seconds",
      'the key "user:alice@example.com" at http://127.0.0.1:8091/key/alice@example.com or http://[::1]:8091/key/a@b',
    ];
    expect(harmless.map(withoutSecrets)).to.deep.equal(harmless);
  });

  it("include any value for a file of credentials that does not have the form of a path", () => {
    const paths = ["node.key", "./Key1", "/run/secrets/Key1", "certs/key", "token", "C:\\keys\\n1"];
    expect(paths.map(pathForMessage)).to.deep.equal(paths);
    for (const value of ["hunter2", "k3J/9aB+xQ==", seededBytes(5).toString("hex"), `/${secrets.body.given}`])
      expect(pathForMessage(value)).to.equal("[hidden: may be a secret]");
  });
});
