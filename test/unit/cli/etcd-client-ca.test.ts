import { expect } from "chai";
import { describe, it } from "mocha";
import { resolveSettings, UsageError } from "../../../src/cli/args/resolve.ts";
import { serveSettings } from "../../../src/cli/args/settings.ts";
import { nodeOptionsOf } from "../../../src/cli/serve/serve-options.ts";
import type { NodeOptions } from "../../../src/cluster/options/options.ts";

const tls = { "tls-cert": "n1.crt", "tls-key": "n1.key" };
const clientCa = { "etcd-client-ca": "ca.crt" };

function optionsOf(entries: Readonly<Record<string, unknown>>, env: Record<string, string> = {}): NodeOptions {
  const flags = { id: "n1", data: "data", bootstrap: true };
  return nodeOptionsOf(
    resolveSettings(serveSettings, { flags, env, file: { path: "n1.json", entries } }),
    () => undefined,
  );
}

describe("--etcd-client-ca", () => {
  it("is read from a config file or a variable, and allows an address outside loopback", () => {
    const entries = { etcd: "10.0.0.1:2379", ...tls };
    expect(optionsOf({ ...entries, ...clientCa }).etcdClientCa).to.equal("ca.crt");
    expect(optionsOf(entries, { BALSA_ETCD_CLIENT_CA: "other.crt" }).etcdClientCa).to.equal("other.crt");
    expect(() => optionsOf(entries)).to.throw(UsageError, /outside loopback.*--etcd-client-ca/);
  });

  it("does not secure the HTTP port", () => {
    const entries = { http: "10.0.0.1:8091", etcd: "10.0.0.1:2379", ...tls, ...clientCa };
    expect(() => optionsOf(entries)).to.throw(UsageError, /^--http .* outside loopback/);
  });

  it("needs the port, and TLS", () => {
    const etcd = "127.0.0.1:2379";
    expect(() => optionsOf({ ...tls, ...clientCa })).to.throw(UsageError, "only be used with --etcd");
    expect(() => optionsOf({ etcd, ...clientCa })).to.throw(UsageError, "needs TLS");
    expect(() => optionsOf({ etcd, ...tls, tls: "off", ...clientCa })).to.throw(UsageError, "needs TLS");
  });

  it("is suggested for etcd's names in a config file", () => {
    for (const name of ["trusted-ca-file", "client-cert-auth"])
      expect(() => optionsOf({ [name]: "ca.crt" })).to.throw(UsageError, 'did you mean "etcd-client-ca"?');
  });
});
