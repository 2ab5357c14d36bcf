/**
 * @module
 * No request ends a node: every method of a real node gets seeded requests that are well-formed, but whose fields have
 * extreme values. Also checks that the metrics count these calls.
 */

import { type ClientHttp2Session, connect } from "node:http2";
import { expect } from "chai";
import { after, before, describe, it } from "mocha";
import { Random } from "../../../scripts/stage/random.ts";
import { grpcCodes } from "../../../src/etcd/errors.ts";
import { type MethodName, methods } from "../../../src/etcd/methods.ts";
import {
  type MessageLayout,
  messageLayoutOf,
  type ProtobufField,
  type ProtobufFields,
} from "../../../src/etcd/schema/layout.ts";
import { base64, callGrpc } from "../../support/etcd/method-call.ts";
import { sharedEtcdNode } from "../../support/etcd/node.ts";

const rounds = 12;
const names = Object.keys(methods) as MethodName[];
/** These have the most fields, so each round calls them more often. */
const frequent: readonly MethodName[] = ["Txn", "Txn", "Txn", "Txn", "Range", "Range", "Put", "Put", "Watch", "Watch"];
const waiting: readonly MethodName[] = ["Lock", "Campaign", "Observe", "Watch"];
const integers = [
  0n,
  1n,
  1n,
  2n,
  7n,
  -1n,
  2n ** 31n,
  2n ** 32n,
  9n * 10n ** 9n,
  2n ** 53n,
  2n ** 63n - 1n,
  -(2n ** 63n),
];
const texts = ["", "\0", "a", "a", "a/", "a/1", "b", "\xff", "\xff\xff", "k".repeat(4096), "k".repeat(70_000)];

function randomMessage(random: Random, { fields }: MessageLayout, depth: number): ProtobufFields {
  const message: ProtobufFields = {};
  for (const field of fields) {
    const isOmitted = field.name === "key" ? random.below(10) === 0 : random.below(field.kind === "bool" ? 4 : 2) > 0;
    if (isOmitted || (field.kind === "message" && depth > 3)) continue;
    const value = (): unknown => randomValue(random, field, depth);
    message[field.jsonName] = field.isRepeated ? Array.from({ length: 1 + random.below(2) }, value) : value();
  }
  return message;
}

function randomValue(random: Random, { kind, message }: ProtobufField, depth: number): unknown {
  if (kind === "message") return randomMessage(random, message, depth + 1);
  if (kind === "bool") return true;
  if (kind === "enum") return random.below(7) - 1;
  const text = texts[random.below(texts.length)] ?? "";
  if (kind === "string") return text;
  if (kind === "bytes") return Buffer.from(text, "latin1").toString("base64");
  const integer = integers[random.below(integers.length)] ?? 0n;
  return String(kind === "uid" ? BigInt.asUintN(64, integer) : integer);
}

describe("a node's port for etcd's clients", () => {
  const shared = sharedEtcdNode();
  let session: ClientHttp2Session;

  before(() => {
    session = connect(shared.url);
  });

  after(() => session.destroy());

  it("counts calls by method and status in the metrics", async () => {
    await callGrpc(session, "Put", { key: base64("a") }).status;
    await callGrpc(session, "Put", {}).status;
    await callGrpc(session, "Put", {}, { ":path": "/unknown" }).status;
    await callGrpc(session, "LeaseKeepAlive", { ID: 1 }).status;
    const lines = (await (await fetch(`${shared.node.httpUrl}/metrics`)).text()).split("\n");
    expect(lines.filter((line) => /^balsa_etcd_\w+_(total|count)/.test(line))).to.deep.equal([
      'balsa_etcd_requests_total{method="Put",code="ok"} 1',
      'balsa_etcd_requests_total{method="Put",code="invalidArgument"} 1',
      'balsa_etcd_requests_total{method="other",code="unimplemented"} 1',
      'balsa_etcd_requests_total{method="LeaseKeepAlive",code="ok"} 1',
      'balsa_etcd_request_seconds_count{method="Put"} 2',
      'balsa_etcd_request_seconds_count{method="other"} 1',
    ]);
  });

  it("responds to extreme values in any field of any method, and keeps running", async () => {
    const random = new Random(37);
    const failures: string[] = [];
    const send = async (name: MethodName): Promise<void> => {
      const request = randomMessage(random, messageLayoutOf(methods[name][2]), 0);
      const metadata = waiting.includes(name) ? { "grpc-timeout": "200m" } : {};
      const { code, message } = await callGrpc(session, name, request, metadata).status;
      if (code === grpcCodes.internal || code === grpcCodes.canceled)
        failures.push(`${name} ${JSON.stringify(request).replace(/[^"]{100,}/g, "…")}: ${message}`);
    };
    const all = [...names, ...frequent];
    const waiters: Promise<void>[] = [];
    for (let round = 0; round < rounds && failures.length === 0; round++) {
      waiters.push(...all.filter((name) => waiting.includes(name)).map(send));
      await Promise.all(all.filter((name) => !waiting.includes(name)).map(send));
    }
    await Promise.all(waiters);
    expect(failures).to.deep.equal([]);
    expect(await callGrpc(session, "Put", { key: base64("a") }).status).to.include({ code: grpcCodes.ok });
  });
});
