/**
 * @module
 * Lock, Election and Snapshot, on a node without tokens.
 */

import { randomBytes } from "node:crypto";
import { type ClientHttp2Session, connect } from "node:http2";
import { Readable } from "node:stream";
import { expect } from "chai";
import { after, before, describe, it } from "mocha";
import type { MethodName } from "../../../src/etcd/methods.ts";
import type { ProtobufFields } from "../../../src/etcd/schema/layout.ts";
import { readBackup } from "../../../src/storage/backup/backup-file.ts";
import { base64, callGrpc, type GrpcCall } from "../../support/etcd/method-call.ts";
import { sharedEtcdNode } from "../../support/etcd/node.ts";
import { until } from "../../support/until.ts";

describe("etcd's API", function () {
  this.timeout(60_000);
  const shared = sharedEtcdNode();
  let session: ClientHttp2Session;
  let lastLease = 0x1000;

  before(() => {
    session = connect(shared.url);
  });
  after(() => session.destroy());

  const call = (name: MethodName, request: object): GrpcCall => callGrpc(session, name, request);

  async function resultOf(pending: GrpcCall): Promise<ProtobufFields> {
    expect(await pending.status).to.include({ code: 0 });
    return pending.responses[0] ?? {};
  }

  async function errorOf(pending: GrpcCall): Promise<string> {
    const { code, message } = await pending.status;
    return `${code} ${message}`;
  }

  async function newLease(id: number | string = ++lastLease): Promise<number | string> {
    await resultOf(call("LeaseGrant", { ID: id, TTL: 600 }));
    return id;
  }

  const keysOf = (name: string): Promise<string[]> => shared.etcd.getAll().prefix(`${name}/`).keys();
  const untilQueued = (name: string, count: number): Promise<unknown> =>
    until(`${count} in the queue`, async () => ((await keysOf(name)).length === count ? true : undefined));

  /** Resolves once the call has its key in the queue. */
  async function enqueue(method: "Lock" | "Campaign", name: string, value = "") {
    const lease = await newLease();
    const count = (await keysOf(name)).length;
    const pending = call(method, { name: base64(name), lease, value: base64(value) });
    await untilQueued(name, count + 1);
    return { lease, pending, key: base64(`${name}/${lease.toString(16)}`) };
  }

  describe("Lock", () => {
    it("names its key as etcd's Go client does, and returns it again to the same lease", async () => {
      for (const [id, key] of [
        ["-255", "names/-ff"],
        ["9223372036854775807", "names/7fffffffffffffff"],
      ] as const) {
        const request = { name: base64("names"), lease: await newLease(id) };
        const first = await resultOf(call("Lock", request));
        expect(first["key"]).to.equal(base64(key));
        expect(await resultOf(call("Lock", request))).to.deep.equal(first);
        await resultOf(call("Unlock", { key: first["key"] }));
      }
    });

    it("is granted in the order of creation, not of keys", async () => {
      await shared.etcd.put("order/zz").value("");
      const [second, third] = [await enqueue("Lock", "order"), await enqueue("Lock", "order")];
      expect(second.pending.responses).to.deep.equal([]);
      await shared.etcd.delete().key("order/zz");
      expect(await resultOf(second.pending)).to.include({ key: second.key });
      await keysOf("order");
      expect(third.pending.responses).to.deep.equal([]);
      await resultOf(call("LeaseRevoke", { ID: second.lease }));
      expect(await resultOf(third.pending)).to.include({ key: third.key });
    });

    it("drops a waiter that cancels or loses its lease, and keeps the others waiting", async () => {
      const holder = await enqueue("Lock", "drop");
      const [cancelled, expired, last] = [
        await enqueue("Lock", "drop"),
        await enqueue("Lock", "drop"),
        await enqueue("Lock", "drop"),
      ];
      await resultOf(call("LeaseRevoke", { ID: expired.lease }));
      expect(await errorOf(expired.pending)).to.equal("2 mutex: session is expired");
      cancelled.pending.cancel();
      await untilQueued("drop", 2);
      expect(last.pending.responses).to.deep.equal([]);
      await resultOf(call("Unlock", { key: holder.key }));
      expect(await resultOf(last.pending)).to.include({ key: last.key });
    });

    it("grants a lease of 60 s to a request without one", async () => {
      await resultOf(call("Lock", { name: base64("default") }));
      const { kvs } = await shared.etcd.getAll().prefix("default/").exec();
      expect(await resultOf(call("LeaseTimeToLive", { ID: kvs[0]?.lease }))).to.include({ grantedTTL: "60" });
    });

    it("rejects an unknown lease, and an empty or oversized key", async () => {
      expect(await errorOf(call("Lock", { lease: 9 }))).to.equal("2 etcdserver: requested lease not found");
      expect(await errorOf(call("Unlock", {}))).to.equal("2 etcdserver: key is not provided");
      const long = base64("k".repeat(5000));
      for (const name of ["Lock", "Unlock", "Campaign", "Proclaim", "Resign"] as const)
        expect(await errorOf(call(name, { name: long, key: long, lease: 9, leader: { key: long } }))).to.match(
          /^3 .*4096/,
        );
    });
  });

  describe("Election", () => {
    const valueIn = (response: ProtobufFields): string =>
      Buffer.from(String((response["kv"] as ProtobufFields)["value"]), "base64").toString();

    it("shows an observer each leader and each of its values", async () => {
      const name = base64("vote");
      expect(await errorOf(call("Leader", { name }))).to.equal("2 election: no leader");
      const observer = call("Observe", { name });
      const [first, second] = [await enqueue("Campaign", "vote", "a"), await enqueue("Campaign", "vote", "x")];
      const { leader } = await resultOf(first.pending);
      await observer.first;
      for (const value of ["b", "c"]) await resultOf(call("Proclaim", { leader, value: base64(value) }));
      expect(valueIn(await resultOf(call("Leader", { name })))).to.equal("c");
      expect(second.pending.responses).to.deep.equal([]);
      await resultOf(call("Resign", { leader }));
      expect((await resultOf(second.pending))["leader"]).to.include({
        name,
        key: second.key,
        lease: String(second.lease),
      });
      expect(await errorOf(call("Proclaim", { leader }))).to.equal("2 election: not leader");
      await until("the second leader", () => observer.responses[3]);
      observer.cancel();
      expect(observer.responses.map(valueIn)).to.deep.equal(["a", "b", "c", "x"]);
    });

    it("changes the value of a leader that campaigns again, and ignores the resignation of an earlier term", async () => {
      const name = base64("again");
      const { lease, pending } = await enqueue("Campaign", "again", "a");
      const { leader } = await resultOf(pending);
      expect(await resultOf(call("Campaign", { name, lease, value: base64("b") }))).to.deep.include({ leader });
      for (const rev of [1, -1, "9223372036854775807"])
        await resultOf(call("Resign", { leader: { ...(leader as ProtobufFields), rev } }));
      expect(valueIn(await resultOf(call("Leader", { name })))).to.equal("b");
      expect(await errorOf(call("Resign", {}))).to.equal('2 "leader" field must be provided');
    });

    it("does not elect a candidate whose lease has ended", async () => {
      await enqueue("Campaign", "lost");
      const { lease, pending } = await enqueue("Campaign", "lost");
      await resultOf(call("LeaseRevoke", { ID: lease }));
      expect(await errorOf(pending)).to.equal("2 election: not leader");
    });
  });

  it("streams a snapshot that is a backup, in small messages", async () => {
    const value = randomBytes(300_000);
    await shared.etcd.put("large").value(value);
    const snapshot = call("Snapshot", {});
    await resultOf(snapshot);
    const blobs = snapshot.responses.map(({ blob }) => Buffer.from(String(blob), "base64"));
    expect(Math.max(...blobs.map(({ length }) => length))).to.equal(32 * 1024);
    expect(snapshot.responses.findIndex((each) => each["remaining_bytes"] === undefined)).to.equal(blobs.length - 1);
    const values: Uint8Array[] = [];
    const { bytes } = await readBackup({ name: "the snapshot", read: () => Readable.from(blobs) }, (block) => {
      if (block.kind === "keys") values.push(...block.keys.map((key) => key.value));
    });
    expect(bytes % 512).to.equal(32);
    expect(values.some((each) => value.equals(each))).to.equal(true);
  });

  it("tells a client with a password that authentication is off", async () => {
    const error = await errorOf(call("Authenticate", { name: "a", password: "b" }));
    expect(error).to.equal("9 etcdserver: authentication is not enabled");
    expect(await resultOf(call("AuthStatus", {}))).not.to.have.property("enabled");
  });
});
