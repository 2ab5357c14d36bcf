import { expect } from "chai";
import { describe, it } from "mocha";
import { parseCertificateHost } from "../../../../src/base/tls/certificate-host.ts";

describe("the hosts of a certificate", () => {
  it("are read from names, addresses, URLs and host:port as people paste them", () => {
    const read: readonly (readonly [string, "dns" | "ip", string])[] = [
      ["n1", "dns", "n1"],
      [" N1.Example. ", "dns", "n1.example"],
      ["https://N1.example:8091/key/a?b", "dns", "n1.example"],
      ["HTTP://10.0.0.1", "ip", "10.0.0.1"],
      ["n1.example:8091", "dns", "n1.example"],
      ["balsa_n1", "dns", "balsa_n1"],
      ["*.balsa.svc.cluster.local", "dns", "*.balsa.svc.cluster.local"],
      ["bücher.example", "dns", "xn--bcher-kva.example"],
      ["10.0.0.1:8091", "ip", "10.0.0.1"],
      ["2001:DB8:0:0::1", "ip", "2001:db8::1"],
      ["[::1]:8091", "ip", "::1"],
      ["::ffff:10.0.0.1", "ip", "::ffff:a00:1"],
    ];
    for (const [text, kind, value] of read) expect(parseCertificateHost(text), text).to.deep.equal({ kind, value });
  });

  it("are rejected with a clear error when no client could use them", () => {
    const rejected: readonly (readonly [string, RegExp])[] = [
      ["", /empty/],
      ["0.0.0.0", /every address/],
      ["[::]:8091", /every address/],
      ["10.0.0.0/24", /not a host/],
      ["10.1", /not a whole IPv4/],
      ["300.1.1.1", /not a host/],
      ["fe80::1%eth0", /zone/],
      ["a b", /not a host/],
      ["a\tb", /not a host/],
      ["me@n1", /not a host/],
      ["ftp://n1", /not a host/],
      ["n1,n2", /not a name/],
      ["*", /not a name/],
      ["a.*.example", /not a name/],
      ["-n1", /not a name/],
      [`${"a".repeat(64)}.example`, /not a name/],
    ];
    for (const [text, why] of rejected) expect(() => parseCertificateHost(text), text).to.throw(RangeError, why);
  });
});
