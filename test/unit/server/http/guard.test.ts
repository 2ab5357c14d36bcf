import { expect } from "chai";
import { describe, it } from "mocha";
import { BalsaError } from "../../../../src/base/errors/balsa-error.ts";
import { Guard } from "../../../../src/server/listener/guard.ts";
import { makeCertificate } from "../../../support/certificates.ts";

const hosts = ["Secure.Example", "*.wild.example"];
const credentials = makeCertificate({ name: "n1", hosts });

/** The local address of a connection in a container: never loopback, wherever the port is published. */
const container = "172.17.0.2";

describe("http: the Host of a request", () => {
  const guard = new Guard({
    allowedHosts: ["Balsa.Example.", "proxy.example:80", "n1", "[fd00::1]"],
    corsOrigins: [],
    tls: { mode: "both", credentials },
  });

  function decision(host: string, localAddress: string, url = "/key/a", encrypted = false): string {
    const rawHeaders = ["Host", host];
    const socket = { localAddress, encrypted };
    try {
      guard.admit({ method: "GET", url, headers: { host }, rawHeaders, httpVersionMinor: 1, socket });
      return "taken";
    } catch (error) {
      if (!(error instanceof BalsaError)) throw error;
      if (error.code === "WRONG_HOST") expect(error.message).to.include("--allowed-host");
      return error.code;
    }
  }

  const known = [
    "localhost:8091",
    "LOCALHOST",
    "localhost.:8091",
    "127.0.0.1:8091",
    "[::1]:8091",
    "[::ffff:127.0.0.1]",
  ];
  const named = ["balsa.example", "BALSA.example.:8091", "proxy.example:80", "n1:8091", "[FD00::1]:8091"];
  const numbers = ["10.1.2.3:8091", "172.17.0.2", "[fd00::2]:8091", "[::ffff:10.1.2.3]"];
  const foreign = ["evil.example", "evil.example:8091", "n1.evil.example", "proxy.example:81", "10.1.2.3.evil.example"];

  it("may be a loopback name or a configured name, on every address", () => {
    for (const address of ["127.0.0.1", "::1", "::ffff:127.0.0.1", container, `::ffff:${container}`]) {
      for (const host of [...known, ...named]) expect([host, decision(host, address)]).to.deep.equal([host, "taken"]);
      for (const host of foreign) expect([host, decision(host, address)]).to.deep.equal([host, "WRONG_HOST"]);
    }
  });

  it("may also be an IP address outside loopback", () => {
    for (const host of numbers) {
      expect([host, decision(host, container)]).to.deep.equal([host, "taken"]);
      expect([host, decision(host, "127.0.0.1")]).to.deep.equal([host, "WRONG_HOST"]);
    }
  });

  it("may also be a name in the node's certificate, over TLS only", () => {
    for (const address of ["127.0.0.1", container]) {
      for (const host of ["Secure.Example:8091", "secure.example."]) {
        expect([host, decision(host, address, "/key/a", true)]).to.deep.equal([host, "taken"]);
        expect([host, decision(host, address)]).to.deep.equal([host, "WRONG_HOST"]);
      }
      for (const host of ["a.wild.example", "*.wild.example", "wild.example", "evil.example"])
        expect([host, decision(host, address, "/key/a", true)]).to.not.include("taken");
    }
  });

  it("may be anything in probes outside loopback", () => {
    for (const url of ["/livez", "/readyz", "/readyz?verbose"]) {
      expect(decision("probe.example", container, url)).to.equal("taken");
      expect(decision("probe.example", "127.0.0.1", url)).to.equal("WRONG_HOST");
    }
    for (const url of ["/livezz", "/key/livez", "/status"]) {
      expect(decision("probe.example", container, url)).to.equal("WRONG_HOST");
    }
  });

  it("is not cached as allowed after a probe, or for another address", () => {
    expect(decision("probe.example", container, "/livez")).to.equal("taken");
    expect(decision("probe.example", container)).to.equal("WRONG_HOST");
    expect(decision("10.1.2.3", container)).to.equal("taken");
    expect(decision("10.1.2.3", "127.0.0.1")).to.equal("WRONG_HOST");
  });

  it("is rejected when it is malformed", () => {
    for (const host of ["a b", "http://n1", "n1:port", "[fd00::1", "u@n1"]) {
      expect([host, decision(host, container)]).to.deep.equal([host, "BAD_REQUEST"]);
    }
  });
});
