/**
 * @module
 * The JSON gateway on a real socket.
 */

import { once } from "node:events";
import { connect } from "node:net";
import { text } from "node:stream/consumers";
import { expect } from "chai";
import { describe, it } from "mocha";
import { untilTrue } from "../../../support/until.ts";
import { echo, requestBytesMax, testPorts } from "./port.ts";

async function post(url: string, body: string, headers: Record<string, string> = {}): Promise<string> {
  const response = await fetch(url, { method: "POST", body, headers });
  return `${response.status} ${(await response.text()).trim()}`;
}

describe("the JSON gateway", () => {
  const open = testPorts();

  it("serves calls under each prefix, over HTTP/1 and HTTP/2", async () => {
    const port = await open(echo);
    const [body, expected] = ['{"key":"YQ=="}', '{"kvs":[{"key":"YQ=="}]}'];
    for (const prefix of ["v3", "v3beta"])
      expect(await post(`${port.url}/${prefix}/kv/range`, body)).to.equal(`200 ${expected}`);
    expect(await post(`${port.url}/v3/kv/put`, "")).to.equal("200 {}");
    const session = port.connect();
    expect(await text(session.request({ ":method": "POST", ":path": "/v3/kv/range" }).end(body))).to.equal(expected);
    expect(await text(session.request({ ":path": "/version" }))).to.equal('{"version":1}');
    expect(await text(session.request({ ":method": "HEAD", ":path": "/version" }))).to.equal("");
  });

  it("sends errors in etcd's form", async () => {
    const { url } = await open(echo);
    const large = JSON.stringify({ value: Buffer.alloc(requestBytesMax).toString("base64") });
    const message = "etcdserver: request is too large";
    expect(await post(`${url}/v3/kv/put`, large)).to.equal(
      `400 ${JSON.stringify({ error: message, message, code: 3 })}`,
    );
    for (const body of ["[]", "{", '{"key":1}'])
      expect(await post(`${url}/v3/kv/put`, body)).to.match(/^400 .*"code":3/);
    expect(await post(`${url}/v3/kv/put`, "{}", { "content-encoding": "gzip" })).to.match(/^415 /);
    expect(await post(`${url}/v3/nothing`, "{}")).to.match(/^404 /);
    expect(await post(`${url}/v3/auth/user/add`, "{}")).to.match(/^501 .*balsa token create/);
    expect((await fetch(`${url}/v3/kv/put`)).status).to.equal(405);
    expect(await post(`${url}/v3/watch`, "[")).to.match(/^400 \{"error":\{"grpc_code":3,"http_code":400,/);
  });

  it("accepts only the origins that are allowed", async () => {
    const origin = "http://app.example";
    const { url } = await open(echo, {}, { corsOrigins: [origin] });
    expect(await post(`${url}/v3/kv/put`, "{}", { origin: "http://other.example" })).to.match(/^403 /);
    const { headers } = await fetch(`${url}/v3/kv/put`, { method: "OPTIONS", headers: { origin } });
    expect([headers.get("access-control-allow-origin"), headers.get("access-control-allow-methods")]).to.deep.equal([
      origin,
      "GET, POST",
    ]);
  });

  it("streams one line for each message, and keeps a watch open after the request's body", async () => {
    const { url, port, listener } = await open(echo);
    expect(await post(`${url}/v3/lease/keepalive`, '{"ID":1} {"ID":2}')).to.equal(
      '200 {"result":{"ID":"1"}}\n{"result":{"ID":"2"}}',
    );
    const socket = connect(port, "127.0.0.1");
    const request = (host: string): string => `POST /v3/watch HTTP/1.1\r\nHost: ${host}\r\nContent-Length: 2\r\n\r\n{}`;
    let received = "";
    socket.on("data", (chunk: Buffer) => (received += chunk.toString()));
    // The last request is pipelined behind a response that never ends.
    socket.write(request("other.example") + request("localhost") + request("localhost"));
    await untilTrue("the watch is created", () => received.endsWith('\r\n{"result":{"created":true}}\n\r\n'));
    expect(received).to.match(/^HTTP\/1.1 421 /);
    expect(listener.load.calls).to.equal(2);
    await once(socket.destroy(), "close");
  });
});
