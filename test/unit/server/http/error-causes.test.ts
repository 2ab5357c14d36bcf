/**
 * @module
 * The errors for common mistakes name their cause.
 */

import { expect } from "chai";
import { after, before, describe, it } from "mocha";
import { checkTransaction } from "../../../../src/client/check/transaction.ts";
import { errorOfResult } from "../../../../src/server/service/errors.ts";
import { exchangeRaw, sendRequest } from "../../../support/server/client.ts";
import { FakeNode } from "../../../support/server/fake-node.ts";

describe("http: errors name their cause", () => {
  let node: FakeNode;

  before(async () => {
    node = await FakeNode.start();
  });

  after(() => node.stop());

  async function detailOf(path: string, json: object): Promise<string> {
    const { status, body } = await sendRequest(node.port, "POST", path, { body: JSON.stringify(json) });
    expect(status).to.equal(400);
    return JSON.parse(String(body)).detail;
  }

  it("says that values compare as bytes, in the node and in the client", async () => {
    const transaction = { if: [{ key: "stock", target: "value", op: ">", operand: 10 }] };
    expect(await detailOf("/txn", transaction)).to.match(/compare as bytes.*update/);
    expect(() => checkTransaction(transaction)).to.throw(/compare as bytes.*update/);
  });

  for (const [method, path, status, hint] of [
    ["GET", "/health", 404, "/readyz"],
    ["GET", "/healthz", 404, "/readyz"],
    ["GET", "/watch/a/", 404, "/watch?prefix="],
    ["PUT", "/key/a?cas=0", 400, "If-Match"],
    ["GET", "/key/a/?recurse", 400, "/keys?prefix="],
    ["DELETE", "/key/a/?recurse", 400, "/keys?prefix="],
  ] as const) {
    it(`names ${hint} for ${method} ${path}`, async () => {
      const response = await sendRequest(node.port, method, path);
      expect(response.status).to.equal(status);
      expect(JSON.parse(String(response.body)).detail).to.include(hint);
    });
  }

  it("says that a ttl needs a unit", async () => {
    expect(await detailOf("/lease", { ttl: 10 })).to.include('"10s"');
    expect(await detailOf("/txn", { then: [{ put: { key: "a", value: "", ttl: 10 } }] })).to.include('"10s"');
  });

  it("names a counter's newline", () => {
    const [code, detail] = errorOfResult({ kind: "notAnInteger", what: "value" }, false);
    expect(code).to.equal("BAD_REQUEST");
    expect(detail).to.include("newline");
  });

  it("says what counts towards the limits of a transaction", async () => {
    const compare = { key: "a", target: "version", op: "=", operand: 0 };
    for (const txn of [{ then: Array(5).fill({ get: { key: "a" } }) }, { if: Array(5).fill(compare) }])
      expect(await detailOf("/txn", { then: Array(205).fill({ txn }) })).to.match(
        /more than 1024.*nested.*addOperation/,
      );
  });

  it("names the key that a transaction changes twice", async () => {
    const put = (key: string) => ({ put: { key, value: "" } });
    for (const then of [
      [put("a"), put("b/1"), put("c"), put("b/1")],
      [put("a"), put("b/1"), { delete: { prefix: "b/" } }],
      [{ delete: { prefix: "b/" } }, { txn: { then: [put("c")], else: [put("c"), put("b/1")] } }],
      [{ txn: { else: [put("b/1"), { delete: { key: "b/1" } }] } }],
    ])
      expect(await detailOf("/txn", { then })).to.include('changes a key twice, "b/1":');
  });

  for (const [path, header, cause] of [
    ["/key/a", 'If-Match: "451"\r', "the header If-Match holds a carriage return"],
    ["/key/a", "Authorization: Bearer 451\rx", "the header Authorization holds a carriage return"],
    ["/key/a", "Content-Length: x451", "Content-Length"],
    ["/key/a b", "Accept: */*", "the path holds a space"],
  ] as const) {
    it(`names the fault of ${JSON.stringify(`${path} ${header}`)}`, async () => {
      const response = await exchangeRaw(node.port, `PUT ${path} HTTP/1.1\r\nHost: localhost\r\n${header}\r\n\r\n`);
      expect(response).to.match(/^HTTP\/1.1 400/);
      expect(response.split("\r\n\r\n")[1]).to.include(cause).and.not.include("451");
    });
  }
});
