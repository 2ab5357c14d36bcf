import { expect } from "chai";
import { describe, it } from "mocha";
import { addressesOf } from "../../../src/cluster/options/addresses.ts";
import type { NodeOptions, StartOptions } from "../../../src/cluster/options/options.ts";

const files = { cert: "node.pem", key: "node.key", ca: "ca.pem" };
const loopback = ["127.0.0.1:0", "127.3.2.1:0", "localhost:0", "[::1]:0"];
const outside = ["10.0.0.1:0", "0.0.0.0:0", "[::]:0", "n1.example:0"];

/** Whether a node may listen at these addresses. Advertised addresses are not checked. */
function isAccepted(options: StartOptions): boolean {
  const reported = {
    advertiseHttp: "n1.example:8091",
    advertiseRaft: "n1.example:9091",
    ...(options.etcd !== undefined && { advertiseEtcd: "n1.example:2379" }),
  };
  const complete = {
    http: "127.0.0.1:0",
    raft: "127.0.0.1:0",
    insecure: false,
    ...reported,
    ...options,
  } as NodeOptions;
  try {
    addressesOf(complete);
    return true;
  } catch (cause) {
    expect(String(cause)).match(/^StartError: (?:http|raft|etcd) is .* is not a loopback address/);
    return false;
  }
}

describe("where a node may listen", () => {
  it("is on loopback, whatever else is set", () => {
    for (const address of loopback) expect(isAccepted({ http: address, raft: address }), address).equal(true);
  });

  it("is anywhere when an unprotected port is explicitly allowed", () => {
    for (const address of outside)
      expect(isAccepted({ http: address, raft: address, insecure: true }), address).equal(true);
  });

  it("is outside loopback for clients when TLS and tokens are required", () => {
    const cases: readonly (readonly [StartOptions, boolean])[] = [
      [{}, false],
      [{ tls: files }, false],
      [{ tokens: "required" }, false],
      [{ tls: files, tokens: "accepted" }, false],
      [{ tls: { ...files, mode: "both" }, tokens: "required" }, false],
      [{ tls: { ...files, mode: "off" }, tokens: "required" }, false],
      [{ peerTls: files, tokens: "required" }, false],
      [{ tls: files, tokens: "required" }, true],
    ];
    for (const address of outside)
      for (const [options, taken] of cases)
        for (const port of ["http", "etcd"])
          expect(isAccepted({ ...options, [port]: address }), `${port} ${JSON.stringify(options)}`).equal(taken);
  });

  it("is on every address for etcd's clients only if they are told a host", () => {
    const advertised = (options: StartOptions): string | undefined =>
      addressesOf({
        http: "127.0.0.1:1",
        raft: "127.0.0.1:2",
        etcd: "0.0.0.0:3",
        insecure: true,
        ...options,
      } as NodeOptions).etcdAdvertise;
    expect(() => advertised({})).to.throw("advertiseEtcd");
    expect(advertised({ advertiseEtcd: "a:4" })).equal("a:4");
    expect(advertised({ http: "0.0.0.0:1", advertiseHttp: "b:1" })).equal("b:3");
    expect(() => advertised({ etcd: false, advertiseEtcd: "a:4" })).to.throw("can only be used with etcd");
  });

  it("is outside loopback for other nodes when they need certificates", () => {
    const cases: readonly (readonly [StartOptions, boolean])[] = [
      [{ tls: files, tokens: "required" }, false],
      [{ peerTls: { ...files, mode: "both" } }, false],
      [{ peerTls: files }, true],
    ];
    for (const raft of outside)
      for (const [options, taken] of cases)
        expect(isAccepted({ ...options, raft }), JSON.stringify(options)).equal(taken);
  });
});
