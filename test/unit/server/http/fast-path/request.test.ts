import { Socket } from "node:net";
import { getHeapStatistics } from "node:v8";
import { expect } from "chai";
import { describe, it } from "mocha";
import { type FastPathRequest, RequestReader } from "../../../../../src/server/http/fast-path/request.ts";
import { collectGarbage } from "../../../../support/garbage.ts";

const headerBytesMax = 32 * 1024;

describe("http: a request for the fast path", () => {
  const reader = new RequestReader(new Socket(), headerBytesMax);
  const read = (text: string): FastPathRequest | undefined => reader.read(Buffer.from(text, "latin1"));

  const get = (...fields: readonly string[]): string =>
    `${["GET /key/a HTTP/1.1", "Host: localhost", ...fields].join("\r\n")}\r\n\r\n`;
  const put = (length: string, body: string): string =>
    `PUT /key/a HTTP/1.1\r\nHost: localhost\r\nContent-Length: ${length}\r\n\r\n${body}`;

  it("is a read of a key, with its fields as node:http gives them", () => {
    const request = read('GET /key/a%20b?level=stale HTTP/1.1\r\nHOST:localhost:80\r\nIf-None-Match: "1", *\r\n\r\n');
    expect(request).to.deep.include({ method: "GET", url: "/key/a%20b?level=stale", complete: true });
    expect(request?.headers).to.deep.equal({ host: "localhost:80", "if-none-match": '"1", *' });
    expect(request?.rawHeaders).to.deep.equal(["HOST", "localhost:80", "If-None-Match", '"1", *']);
    expect(request?.body).to.have.length(0);
  });

  it("is a write with all of its body, also one that looks like a request", () => {
    const body = get();
    expect(Buffer.from(read(put(String(body.length), body))?.body ?? []).toString()).to.equal(body);
    expect(read(put("0", ""))?.body).to.have.length(0);
    expect(read("DELETE /key/a HTTP/1.1\r\nHost: localhost\r\n\r\n")?.method).to.equal("DELETE");
  });

  it("keeps requests with other fields apart", () => {
    expect(read(get("Accept: a"))?.headers.accept).to.equal("a");
    expect(read(get("Accept: a"))?.headers.accept).to.equal("a");
    expect(read(get("Accept: b"))?.headers.accept).to.equal("b");
    expect(read(get())?.headers.accept).to.equal(undefined);
  });

  it("is not retained in memory by a substring of its target, such as a cache holds", async () => {
    const count = 2000;
    const padding = "a".repeat(1500);
    await collectGarbage();
    const before = getHeapStatistics().used_heap_size;
    const kept = Array.from({ length: count }, (_, at) =>
      read(
        `GET /_geecache/group/a-key-of-some-length-${at} HTTP/1.1\r\nHost: localhost\r\nA: ${padding}\r\n\r\n`,
      )?.url.slice(17),
    );
    await collectGarbage();
    expect((getHeapStatistics().used_heap_size - before) / count).to.be.below(500);
    expect(kept.at(-1)).to.equal(`a-key-of-some-length-${count - 1}`);
  });

  const others: readonly (readonly [what: string, bytes: string])[] = [
    ["nothing", ""],
    ["a beginning", get().slice(0, -1)],
    ["two requests", get() + get()],
    ["a body that is not all there", put("3", "ab")],
    ["more than a body", put("1", "ab")],
    ["a read with a body", get("Content-Length: 1").concat("a")],
    ["another path", "GET /livez HTTP/1.1\r\nHost: localhost\r\n\r\n"],
    ["no key", "GET /key/ HTTP/1.1\r\nHost: localhost\r\n\r\n"],
    ["an increment with a body", "POST /increment/a HTTP/1.1\r\nHost: localhost\r\nContent-Length: 1\r\n\r\n5"],
    ["another method", "POST /key/a HTTP/1.1\r\nHost: localhost\r\n\r\n"],
    ["a method in small letters", "get /key/a HTTP/1.1\r\nHost: localhost\r\n\r\n"],
    ["HTTP/1.0", "GET /key/a HTTP/1.0\r\nHost: localhost\r\n\r\n"],
    ["an absolute target", "GET http://localhost/key/a HTTP/1.1\r\nHost: localhost\r\n\r\n"],
    ["a fragment", "GET /key/a#b HTTP/1.1\r\nHost: localhost\r\n\r\n"],
    ["a target beyond ASCII", "GET /key/\xe9 HTTP/1.1\r\nHost: localhost\r\n\r\n"],
    ["two spaces", "GET  /key/a HTTP/1.1\r\nHost: localhost\r\n\r\n"],
    ["an empty line ahead", `\r\n${get()}`],
    ["bare line feeds", get().replaceAll("\r", "")],
    ["a bare line feed in a field", get("A: b\nHost: c")],
    ["no field", "GET /key/a HTTP/1.1\r\n\r\n"],
    ["no Host", "GET /key/a HTTP/1.1\r\nAccept: a\r\n\r\n"],
    ["two Hosts", get("host: localhost")],
    ["any field twice", get("A: b", "a: c")],
    ["a field without a value", get("A:")],
    ["a folded field", get("A: b", " c")],
    ["a space before a colon", get("A : b")],
    ["a space behind a value", get("A: b ")],
    ["a value beyond ASCII", get("A: \xe9")],
    ["a name that is a property of objects", get("__proto__: b")],
    ["a connection that is to end", get("Connection: close")],
    ["a connection with more to say", get("Connection: keep-alive, upgrade")],
    ["an upgrade", get("Upgrade: websocket")],
    ["an expectation", get("Expect: 100-continue")],
    ["chunks", get("Transfer-Encoding: chunked")],
    ["a length that is no plain number", put("+1", "a")],
    ["a length with zeroes ahead", put("01", "a")],
    ["a length in hexadecimal digits", put("0x1", "a")],
    ["a long head", get(`A: ${"a".repeat(3000)}`)],
  ];

  for (const [what, bytes] of others) {
    it(`is not ${what}`, () => {
      expect(read(bytes)).to.equal(undefined);
    });
  }

  it("has no head above the node's size limit", () => {
    const strict = new RequestReader(new Socket(), 40);
    expect(strict.read(Buffer.from(get()))).to.not.equal(undefined);
    expect(strict.read(Buffer.from(get("A: b")))).to.equal(undefined);
  });
});
