/**
 * @module
 * The table of messages and its two codecs. The definitions that npm's etcd3 ships are the independent reference.
 */

import { createRequire } from "node:module";
import { expect } from "chai";
import { describe, it } from "mocha";
import protobuf from "protobufjs";
import { errorKinds, isErrorCode } from "../../../../src/base/errors/codes.ts";
import { EtcdError, fromServiceError } from "../../../../src/etcd/errors.ts";
import { type EtcdMethod, methods, services } from "../../../../src/etcd/methods.ts";
import { jsonToProtobuf, messageToJson } from "../../../../src/etcd/schema/json.ts";
import { type MessageLayout, messageLayoutOf, type ProtobufFields } from "../../../../src/etcd/schema/layout.ts";
import { decodeMessage, encodeMessage, itemsMax } from "../../../../src/etcd/schema/protobuf.ts";
import type { MessageName } from "../../../../src/etcd/schema/table.ts";
import { notOffered } from "../../../../src/etcd/transport/router.ts";

const protoPath = createRequire(import.meta.url).resolve("etcd3/proto/rpc.proto");
const reference = new protobuf.Root().loadSync(protoPath, { keepCase: true });
const wireTypes: Readonly<Record<string, RegExp>> = { int: /^u?int64$/, id: /^int64$/, uid: /^uint64$/ };

function expectSame(layout: MessageLayout, type: protobuf.Type, seen = new Set<protobuf.Type>()): void {
  if (seen.has(type)) return;
  seen.add(type);
  const names = type.fieldsArray.map(({ id, name, repeated }) => [id, name, repeated]);
  expect(layout.fields.map(({ number, jsonName, isRepeated }) => [number, jsonName, isRepeated])).to.have.deep.members(
    names,
  );
  for (const field of type.fieldsArray) {
    const { resolvedType } = field.resolve();
    const ours = layout.byNumber[field.id];
    if (ours === undefined) throw new Error(`${field.name} is missing`);
    if (resolvedType instanceof protobuf.Type) expectSame(ours.message, resolvedType, seen);
    else if (resolvedType instanceof protobuf.Enum)
      expect(ours.enumNames.map((name) => name.replace("_", ""))).to.deep.equal(
        Object.keys(resolvedType.values).map((name) => name.toUpperCase()),
      );
    else expect(field.type, field.name).to.match(wireTypes[ours.kind] ?? new RegExp(`^${ours.kind}$`));
  }
}

const decode = (name: MessageName, hex: string): ProtobufFields =>
  decodeMessage(messageLayoutOf(name), Buffer.from(hex, "hex"));
const fromJson = (name: MessageName, text: string): ProtobufFields =>
  decodeMessage(messageLayoutOf(name), jsonToProtobuf(messageLayoutOf(name), text));

function nested(levels: number): Buffer {
  let txn = {};
  for (let level = 0; level < levels; level++) txn = { success: [{ requestTxn: txn }] };
  return encodeMessage(messageLayoutOf("TxnRequest"), txn);
}

describe("the messages of etcd's API", () => {
  it("have etcd's numbers, names and types, and every other method names a balsa command", () => {
    const ours = new Map(
      Object.entries<EtcdMethod>(methods).map(([name, row]) => [`/${services[row[0]]}/${name}`, row]),
    );
    for (const name of ["KV", "Watch", "Lease", "Cluster", "Maintenance", "Auth"])
      for (const method of reference.lookupService(`etcdserverpb.${name}`).methodsArray) {
        const path = `/etcdserverpb.${name}/${method.name}`;
        const row = ours.get(path);
        if (row === undefined) {
          expect(notOffered(path)?.message, path).to.match(/use balsa \w+/);
          const jsonPath = String(method.getOption("(google.api.http).post"));
          expect(notOffered(jsonPath)?.message, jsonPath).to.match(/use balsa \w+/);
          continue;
        }
        expectSame(messageLayoutOf(row[2]), reference.lookupType(method.requestType));
        expectSame(messageLayoutOf(row[3]), reference.lookupType(method.responseType));
        expect(row[1].endsWith("Stream"), path).to.equal(method.responseStream === true);
      }
  });

  it("are encoded as by protobufjs's generated code", () => {
    const kv = { key: Buffer.from("k"), value: Buffer.alloc(300, 1), version: 2 ** 40 };
    const bytes = encodeMessage(messageLayoutOf("RangeResponse"), {
      header: { clusterId: 2n ** 64n - 1n, revision: 0 },
      kvs: [{ ...kv, lease: -(2n ** 63n) }, {}],
      count: -1,
    });
    const type = reference.lookupType("RangeResponse");
    const same = {
      header: { cluster_id: "18446744073709551615" },
      kvs: [{ ...kv, lease: "-9223372036854775808" }, {}],
      count: -1,
    };
    expect(bytes).to.deep.equal(type.encode(type.fromObject(same)).finish());
  });

  it("keep ids exact, and saturate other integers", () => {
    expect(decode("LeaseGrantRequest", "08ffffffffffffffff7f10ffffffffffffffff7f")).to.deep.equal({
      ttl: Number.MAX_SAFE_INTEGER,
      id: 2n ** 63n - 1n,
    });
    expect(decode("LeaseGrantRequest", "08ffffffffffffffffff0110ffffffffffffffffff01")).to.deep.equal({
      ttl: -1,
      id: -1n,
    });
  });

  it("skip unknown fields, take lists packed or not, and keep the last field of a oneof", () => {
    expect(decode("WatchCreateRequest", "2a020001a006052801aa060178")["filters"]).to.deep.equal([0, 1, 1]);
    expect(decode("Compare", "20053007")).to.include({ version: 0, modRevision: 7 });
  });

  it("reject a wrong wire type, and a field that overruns its message", () => {
    for (const hex of ["0801", "12020a050a03616263", "00", "12"])
      expect(() => decode("TxnRequest", hex), hex).to.throw(EtcdError, /error unmarshalling request/);
  });

  it("bound nesting and list items", () => {
    const layout = messageLayoutOf("TxnRequest");
    expect(decodeMessage(layout, nested(128))["success"]).to.have.length(1);
    expect(() => decodeMessage(layout, nested(200))).to.throw("etcdserver: too many operations in txn request");
    expect(() => decode("TxnRequest", "0a00".repeat(itemsMax + 1))).to.throw("too many operations");
    expect(() => decode("Empty", "7b".repeat(100_000))).to.throw(EtcdError);
  });
});

describe("the JSON mapping", () => {
  it("takes both names of a field, enums by name or number, null, and unknown fields", () => {
    const text =
      '{"key":"-_8","rangeEnd":"YQ==","sort_order":"DESCEND","sortTarget":3,"limit":"7","revision":null,"x":[1]}';
    expect(fromJson("RangeRequest", text)).to.deep.include({
      key: Buffer.from([0xfb, 0xff]),
      rangeEnd: Buffer.from("a"),
      sortOrder: 2,
      sortTarget: 3,
      limit: 7,
      revision: 0,
    });
  });

  it("does not round bare 64-bit numbers, nor change digits in a string", () => {
    expect(fromJson("LeaseGrantRequest", '{"ID": -9223372036854775807}')["id"]).to.equal(-9223372036854775807n);
    expect(fromJson("LeaseGrantRequest", '{"id":1}')["id"]).to.equal(0n);
    const name = 'a\\":12345678901234567';
    expect(fromJson("AuthenticateRequest", JSON.stringify({ name }))["name"]).to.equal(name);
  });

  it("does not walk through an unknown field beside a 64-bit number", () => {
    // A walk would overflow the stack.
    const unknown = "[".repeat(50_000) + "]".repeat(50_000);
    const text = `{"ID":9223372036854775807,"unknown":${unknown}}`;
    expect(fromJson("LeaseGrantRequest", text)["id"]).to.equal(9223372036854775807n);
  });

  it("rejects a value of another type", () => {
    const bodies = ['{"key":"a b"}', '{"key":"a"}', '{"key":1}', '{"limit":1.5}', '{"limit":9223372036854775808}'];
    for (const text of [...bodies, '{"sort_order":"UP"}', '{"keys_only":"true"}', "{,}"])
      expect(() => fromJson("RangeRequest", text), text)
        .to.throw(EtcdError)
        .with.property("status", "invalidArgument");
  });

  it("writes integers as text, bytes as base64, and no defaults", () => {
    const events = [{ type: 1, kv: { key: Buffer.from("a"), value: Buffer.alloc(0), modRevision: 3, lease: 0n } }];
    expect(messageToJson(messageLayoutOf("WatchResponse"), { watchId: -1n, created: false, events })).to.deep.equal({
      watch_id: "-1",
      events: [{ type: "DELETE", kv: { key: "YQ==", mod_revision: "3" } }],
    });
  });
});

describe("the errors of the service, for etcd's clients", () => {
  it("never report an unknown outcome as a rejection", () => {
    // Only a write session expires, and this port has none.
    const codes = Object.keys(errorKinds)
      .filter(isErrorCode)
      .filter((code) => code !== "SESSION_EXPIRED");
    for (const code of codes.filter((each) => errorKinds[each].outcome === "unknown")) {
      const { status, message } = fromServiceError(code, "detail");
      expect(`${status} ${message}`, code).to.match(/^internal |^unavailable etcdserver: request timed out/);
    }
  });
});
