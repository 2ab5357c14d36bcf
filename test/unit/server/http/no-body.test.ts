/**
 * @module
 * Bodies that a route does not take, and fields that a body does not have.
 */

import { expect } from "chai";
import { afterEach, beforeEach, describe, it } from "mocha";
import { encodeFrames } from "../../../../src/base/batch/frames.ts";
import { operations } from "../../../../src/server/http/openapi/operations.ts";
import { exchangeRaw, problemOf, type Reply, sendRequest } from "../../../support/server/client.ts";
import { FakeNode } from "../../../support/server/fake-node.ts";

describe("http: request bodies", () => {
  let node: FakeNode;

  function send(method: string, path: string, body: string | Uint8Array, isChunked = false): Promise<Reply> {
    const headers = isChunked ? { "transfer-encoding": "chunked" } : { "content-length": String(body.length) };
    return sendRequest(node.port, method, path, { body, headers });
  }

  const statusOfKey = async (): Promise<number> => (await send("GET", "/key/a", "")).status;

  beforeEach(async () => {
    node = await FakeNode.start();
  });

  afterEach(async () => {
    await node.stop();
    expect(node.failures).to.deep.equal([]);
  });

  it("are rejected by exactly the routes that OpenAPI describes without one", async () => {
    for (const [name, { body }] of Object.entries(operations)) {
      const [method = "", path = ""] = name.replace(":id", "1").replace("*", "a").split(" ");
      const reply = await send(method, path, "prevIndex=1");
      expect(String(reply.body).includes("takes no body"), name).to.equal(body === undefined);
      if (body === undefined) expect(reply.status, name).to.equal(400);
    }
  });

  for (const isChunked of [false, true]) {
    const framing = isChunked ? "in chunks" : "with a length";

    it(`keep a deletion from running without its condition or its end, ${framing}`, async () => {
      await send("PUT", "/key/a", "1");
      for (const path of ["/key/a", "/keys?start=a"]) {
        for (const body of ["prevIndex=1", '{"end":"a"}', "[]", "0", `{}${" ".repeat(100_000)}1`]) {
          const problem = problemOf(await send("DELETE", path, body, isChunked));
          expect(problem).to.include({ status: 400, outcome: "not-applied" });
          expect(problem.detail).to.include("If-Match");
        }
      }
      expect(await statusOfKey()).to.equal(200);
    });

    it(`count as none if they are empty, {} or null, ${framing}`, async () => {
      for (const body of ["", "{}", "null", "{ }\r\n"]) {
        expect((await send("POST", "/increment/a", body, isChunked)).status, body).to.equal(200);
        expect(String((await send("GET", "/key/a", body, isChunked)).body), body).to.equal("1");
        expect((await send("DELETE", "/key/a", body, isChunked)).status, body).to.equal(204);
        expect(await statusOfKey(), body).to.equal(404);
      }
    });
  }

  it("are rejected inside a batch too", async () => {
    await send("PUT", "/key/a", "1");
    const frames = encodeFrames([{ head: "DELETE\n/key/a", body: Buffer.from("prevIndex=1") }]);
    expect(String((await send("POST", "/batch", frames)).body)).to.include("takes no body");
    expect(await statusOfKey()).to.equal(200);
  });

  it("that count as none keep pipelined writes in order", async () => {
    const head = (line: string, length: number): string =>
      `${line} HTTP/1.1\r\nHost: localhost\r\nContent-Length: ${length}\r\n`;
    const requests = [
      `${head("PUT /key/a", 1)}\r\n5`,
      `${head("DELETE /key/a", 2)}\r\n{}`,
      `${head("POST /increment/a", 0)}Connection: close\r\n\r\n`,
    ];
    expect(await exchangeRaw(node.port, requests.join(""))).to.include('"value":1');
  });

  it("get the query's spelling for an increment", async () => {
    expect(problemOf(await send("POST", "/increment/a", "5")).detail).to.include("?by=5");
  });

  it("get the valid fields for an unknown one", async () => {
    expect(problemOf(await send("POST", "/join", '{"id":"n2","addr":"a:1"}')).detail).to.equal(
      'the field "addr" is unknown here; the body takes id, httpAddr, raftAddr, incarnation, role',
    );
    expect(problemOf(await send("POST", "/lease", '{"TTL":5}')).detail).to.match(/"TTL", .*; it takes ttl$/);
  });
});
