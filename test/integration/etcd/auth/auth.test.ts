/**
 * @module
 * Authentication on the port for etcd's clients, and the permission matrix: every method with each kind of token. A new
 * method without an entry in `permission-table.ts` fails the test.
 */

import { type ClientHttp2Session, connect } from "node:http2";
import { text } from "node:stream/consumers";
import { expect } from "chai";
import { after, before, describe, it } from "mocha";
import { isObject } from "../../../../src/base/json/object.ts";
import { type MethodName, methods } from "../../../../src/etcd/methods.ts";
import type { LogLine } from "../../../../src/index.ts";
import { makeCa, makeCertificate, makeNodeCertificate } from "../../../support/certificates.ts";
import { base64, callGrpc, type GrpcCall } from "../../../support/etcd/method-call.ts";
import { connectEtcd, sharedEtcdNode } from "../../../support/etcd/node.ts";
import { failureOf, until } from "../../../support/until.ts";
import { anyone, leases, permissions, type Sender, senders } from "./permission-table.ts";

const ca = makeCa();
const { cert, key } = makeNodeCertificate(ca, "n1");
const files = { cert, key, ca: ca.cert };
const denied = "7 etcdserver: permission denied";
const noToken = "3 etcdserver: user name is empty";
const invalidToken = "16 etcdserver: invalid auth token";
const watchErrorCodes: Readonly<Record<string, number>> = {
  InvalidArgument: 3,
  PermissionDenied: 7,
  Unauthenticated: 16,
};

/** "ok", or the error's code and text. A watch reports its error in a response. */
async function outcomeOf(call: GrpcCall): Promise<string> {
  const response = await call.first;
  if (response === undefined) return await call.status.then(({ code, message }) => `${code} ${message}`);
  call.cancel();
  const reason = response["cancel_reason"];
  if (typeof reason !== "string") return "ok";
  const [, name = "", message] = /^rpc error: code = (\w+) desc = (.*)$/.exec(reason) ?? [];
  return `${watchErrorCodes[name]} ${message}`;
}

describe("etcd's API with tokens", function () {
  this.timeout(120_000);
  const logged: LogLine[] = [];
  const log = (line: LogLine): void => void logged.push(line);
  const shared = sharedEtcdNode({ id: "n1", tokens: "required", tls: files, peerTls: files, log });
  const tokens = new Map<string, string>();
  let session: ClientHttp2Session;

  const tokenOf = (name: string): { token: string } => ({ token: tokens.get(name) ?? "" });
  const send = (name: MethodName, request: object, metadata: Record<string, string> = {}): Promise<string> =>
    outcomeOf(callGrpc(session, name, request, metadata));

  async function addToken(name: string, rights: object): Promise<void> {
    tokens.set(name, (await shared.node.client.tokens.create(name, rights)).token);
  }

  async function createLease(id: string, keys: readonly string[]): Promise<void> {
    await send("LeaseGrant", { ID: id, TTL: 3600 }, tokenOf("admin"));
    const success = keys.map((each) => ({ requestPut: { key: base64(each), lease: id } }));
    expect(await send("Txn", { success }, tokenOf("admin"))).to.equal("ok");
  }

  async function revision(): Promise<unknown> {
    const response = await callGrpc(session, "Range", { key: base64("a") }, tokenOf("admin")).first;
    const header = response?.["header"];
    if (!isObject(header)) throw new Error("the admin's read has failed");
    return header["revision"];
  }

  before(async () => {
    session = connect(shared.url, { ca: ca.cert });
    for (const [name, rights] of Object.entries(senders)) await addToken(name, rights);
    await shared.node.client.put("a/1", "v");
    for (const [id, keys] of Object.entries(leases)) await createLease(id, keys);
  });
  after(() => session.destroy());

  describe("the permission matrix", () => {
    for (const name of Object.keys(methods) as MethodName[]) {
      it(`holds for ${name}`, async () => {
        const entries = permissions[name];
        expect(entries, "the entries in the table").to.have.length.above(0);
        for (const [allowed, request, fails = /^ok$/] of entries) {
          const title = JSON.stringify(request);
          const isAllowed = (sender: string): boolean => sender === "admin" || allowed.includes(sender as Sender);
          const others = Object.keys(senders).filter((sender) => !isAllowed(sender));
          const before = await revision();
          const outcomes = await Promise.all(others.map((sender) => send(name, request, tokenOf(sender))));
          expect(outcomes, `${others.join()} ${title}`).to.deep.equal(others.map(() => denied));
          if (request === entries[0]?.[1] && allowed !== anyone) {
            expect(await send(name, request), title).to.equal(noToken);
            expect(await send(name, request, { token: "unknown" }), title).to.equal(invalidToken);
          }
          expect(await revision(), `the revision after denials of ${title}`).to.equal(before);
          if (allowed === anyone) expect(await send(name, request), title).to.match(fails);
          for (const sender of Object.keys(senders).filter(isAllowed)) {
            expect(await send(name, request, tokenOf(sender)), `${sender} ${title}`).to.match(fails);
            if (name === "LeaseRevoke") for (const [id, keys] of Object.entries(leases)) await createLease(id, keys);
          }
        }
      });
    }
  });

  it("takes a token as the password, with any user name", async () => {
    const credentials = { rootCertificate: Buffer.from(ca.cert) };
    // gRPC would send the IP address as the server name, which Node.js warns of.
    const hosts = shared.url.replace("127.0.0.1", "localhost");
    const clientWith = (password: string) =>
      connectEtcd(shared.node, { hosts, credentials, auth: { username: "any", password } });
    const [valid, wrong] = [clientWith(tokenOf("reader").token), clientWith("wrong")];
    try {
      expect(await valid.get("a/1").exists()).to.equal(true);
      expect(String(await failureOf(valid.put("a/1").value("v").exec()))).to.include("etcdserver: permission denied");
      expect(String(await failureOf(wrong.get("a/1").string()))).to.include("authentication failed, invalid user ID");
    } finally {
      valid.close();
      wrong.close();
    }
    expect(await send("Authenticate", { name: "any" })).to.match(/^3 etcdserver: authentication failed/);
    expect(await callGrpc(session, "AuthStatus", {}).first).to.deep.include({ enabled: true, header: {} });
  });

  it("takes Authorization with or without a scheme, also in the gateway", async () => {
    const { token } = tokenOf("reader");
    const post = async (path: string, headers: object): Promise<string> => {
      const stream = session.request({ ":method": "POST", ":path": `/v3/${path}`, ...headers });
      const body = await text(stream.end(JSON.stringify({ key: base64("a/1") })));
      return JSON.parse(body).message ?? "ok";
    };
    for (const authorization of [token, `Bearer ${token}`]) {
      expect(await send("Range", { key: base64("a/1") }, { authorization })).to.equal("ok");
      expect(await post("kv/range", { authorization })).to.equal("ok");
      expect(await post("kv/put", { authorization })).to.equal("etcdserver: permission denied");
    }
    expect(await post("kv/range", {})).to.equal("etcdserver: user name is empty");
    for (const path of ["auth/user/add", "auth/user/list", "auth/role/grant"])
      expect(await post(path, { authorization: token })).to.include("balsa token create");
  });

  it("takes a node's certificate, and no other of the same CA", async () => {
    const other = makeCertificate({ name: "someone", issuer: ca });
    for (const [certificate, expected] of [
      [files, "ok"],
      [other, noToken],
    ] as const) {
      const own = connect(shared.url, { ca: ca.cert, cert: certificate.cert, key: certificate.key });
      const outcome = await outcomeOf(callGrpc(own, "Lock", { name: base64("by-certificate") }));
      own.destroy();
      expect(outcome).to.equal(expected);
    }
  });

  it("ends the streams and waits of a token that is revoked", async () => {
    await addToken("brief", senders.both);
    const name = base64("a/revoked-lock");
    expect(await send("Lock", { name }, tokenOf("admin"))).to.equal("ok");
    const watch = callGrpc(session, "Watch", { createRequest: { key: base64("a/revoked-lock/64") } }, tokenOf("brief"));
    const observe = callGrpc(session, "Observe", { name }, tokenOf("brief"));
    await Promise.all([watch.first, observe.first]);
    const waiter = callGrpc(session, "Lock", { name, lease: 100 }, tokenOf("brief"));
    await until("the waiter's key", () => watch.responses[1]);
    await shared.node.client.tokens.revoke("brief");
    for (const call of [watch, observe, waiter]) expect((await call.status).code).to.equal(16);
  });

  it("logs administrative calls with their sender", async () => {
    await addToken("auditor", senders.admin);
    await callGrpc(session, "Snapshot", {}, tokenOf("auditor")).status;
    await send("Range", { key: base64("a/1") }, tokenOf("auditor"));
    await send("Compact", { revision: 2 ** 40 }, tokenOf("auditor"));
    const lines = (): readonly LogLine[] => logged.filter(({ fields }) => fields["by"] === "token auditor");
    await until("both lines", () => lines()[1]);
    expect(lines().map(({ message }) => message)).to.deep.equal([
      "/etcdserverpb.Maintenance/Snapshot succeeded",
      "/etcdserverpb.KV/Compact failed: etcdserver: mvcc: required revision is a future revision",
    ]);
    expect(lines()[0]?.fields).to.include({ from: "127.0.0.1" }).and.have.property("revision");
  });

  it("logs denials, and no secret", async () => {
    await send("Put", { key: base64("a/1") }, tokenOf("reader"));
    const line = await until("a line", () => logged.find(({ message }) => message.endsWith("was denied with 403")));
    expect(line.message).to.match(/^\/\w+pb\.\w+\/\w+ was/);
    expect(line.fields["by"]).to.match(/^token /);
    for (const token of tokens.values()) expect(JSON.stringify(logged)).not.to.include(token);
  });
});
