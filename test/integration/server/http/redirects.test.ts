import { expect } from "chai";
import { afterEach, beforeEach, it } from "mocha";
import { sendRequest } from "../../../support/server/client.ts";
import { describeEachMode } from "../../../support/server/connection-modes.ts";
import { FakeNode } from "../../../support/server/fake-node.ts";

const requested: readonly (readonly [method: string, path: string, body?: string])[] = [
  ["GET", "/key/a%2Fb"],
  ["HEAD", "/key/a"],
  ["PUT", "/key/a", "1"],
  ["DELETE", "/key/a"],
  ["POST", "/key", '{"a":"1"}'],
  ["GET", "/keys?prefix=a"],
  ["DELETE", "/keys?prefix=a"],
  ["POST", "/txn", '{"then":[{"put":{"key":"a","value":"1"}}]}'],
  ["POST", "/txn", '{"then":[{"get":{"key":"a"}}]}'],
  ["POST", "/compact", '{"revision":1}'],
  ["POST", "/lease", '{"ttl":"30s"}'],
  ["GET", "/lease/7"],
  ["GET", "/lease"],
  ["DELETE", "/lease/7"],
  ["POST", "/lease/7/keepalive"],
];

describeEachMode("http: a follower that gets a request with ?redirect", ({ isSecure }) => {
  let node: FakeNode;

  beforeEach(async () => {
    node = await FakeNode.start({}, (fake) => {
      fake.leaderId = "n2";
    });
  });

  afterEach(async () => {
    await node.stop();
    expect(node.failures).to.deep.equal([]);
  });

  it("redirects every data request to the leader with the same target, and forwards nothing", async () => {
    for (const [method, path, body] of requested) {
      const target = `${path}${path.includes("?") ? "&" : "?"}redirect`;
      const reply = await sendRequest(node.port, method, target, body === undefined ? {} : { body });
      const location = `${isSecure ? "https" : "http"}://127.0.0.1:8092${target}`;
      expect([method, path, reply.status, reply.headers.location]).to.deep.equal([method, path, 307, location]);
    }
    expect(node.sentToRaft).to.deep.equal([]);
    expect(node.view.revision()).to.equal(0);
  });

  it("serves all of them itself when it leads", async () => {
    node.leaderId = "n1";
    node.sendLeadership();
    await sendRequest(node.port, "GET", "/key/a");
    for (const [method, path, body] of requested) {
      const target = `${path}${path.includes("?") ? "&" : "?"}redirect`;
      const reply = await sendRequest(node.port, method, target, body === undefined ? {} : { body });
      expect([method, path, reply.status]).to.not.include(307);
      expect(reply.headers["balsa-revision"]).to.be.a("string");
    }
  });
});
