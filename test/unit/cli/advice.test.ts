/**
 * @module
 * What the command line adds to an error when the endpoints may be wrong.
 */

import { expect } from "chai";
import { describe, it } from "mocha";
import { BalsaError } from "../../../src/base/errors/balsa-error.ts";
import { adviceOn, adviceOnPattern } from "../../../src/cli/io/advice.ts";

const flags = { endpoints: ["given"] };
const rejected = new BalsaError("UNREACHABLE", "connect ECONNREFUSED");

describe("the advice after an error", () => {
  it("names the usual mistakes with endpoints", () => {
    const noHttp = new BalsaError("CONNECTION_LOST", "http://127.0.0.1:9091: Parse Error: Expected HTTP/");
    expect(adviceOn(noHttp, [new URL("http://127.0.0.1:9091")], flags)).to.match(
      /the --http address of a node, not its --raft address/,
    );
    expect(adviceOn(rejected, [new URL("http://db")], flags)).to.match(/^db has no port, so 80 was asked/);
    expect(adviceOn(rejected, [new URL("http://127.0.0.1:8091")], {})).to.match(/balsa cluster starts three here/);
  });

  it("names the flag for a missing CA, token or TLS, and nothing when the error is complete", () => {
    const secure = [new URL("https://db:8091")];
    const untrusted = new BalsaError("UNREACHABLE", "… is from a CA that is not trusted here: …");
    expect(adviceOn(untrusted, secure, {})).to.match(/^--tls-ca names the file/);
    const expired = new BalsaError("UNREACHABLE", "the certificate of the node or of its CA has expired: …");
    expect(adviceOn(expired, secure, {})).to.equal(undefined);
    const ended = new BalsaError("CONNECTION_LOST", "http://db:8091: socket hang up");
    expect(adviceOn(ended, [new URL("http://db:8091")], flags)).to.match(/begins with https/);
    const plain = new BalsaError("BAD_REQUEST", "this port accepts only TLS: use https:// instead of http://");
    expect(adviceOn(plain, [new URL("http://db:8091")], flags)).to.include("--secret-file");
    const unknown = new BalsaError("UNAUTHENTICATED", "no token");
    expect(adviceOn(unknown, secure, {})).to.match(/^--token-file names a file/);
    expect(adviceOn(unknown, secure, { tokenFile: "a" })).to.match(/expired or be revoked/);
    expect(adviceOn(new BalsaError("FORBIDDEN", "no right"), secure, {})).to.match(/balsa token list/);
    const origin = { origin: "http://127.0.0.1:1/" };
    expect(adviceOn(new BalsaError("FORBIDDEN", "this node may not ask"), secure, origin)).to.equal(undefined);
  });

  it("explains that patterns are not expanded here", () => {
    expect(adviceOnPattern("user:*")).to.match(/^"user:\*" is taken as a key, .*; "user:" is the prefix$/);
    expect(adviceOnPattern("a*b")).to.equal(undefined);
  });

  it("adds nothing for other errors", () => {
    expect(adviceOn(rejected, [new URL("http://127.0.0.1:8091")], flags)).to.equal(undefined);
    const missing = new BalsaError("KEY_NOT_FOUND", "no such key");
    expect(adviceOn(missing, [new URL("http://db")], {})).to.equal(undefined);
  });
});
