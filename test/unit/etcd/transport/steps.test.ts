/**
 * @module
 * Large responses are encoded in steps, to the same bytes as in one.
 */

import { expect } from "chai";
import { describe, it } from "mocha";
import { messageToJson, messageToJsonInSteps } from "../../../../src/etcd/schema/json.ts";
import { messageLayoutOf } from "../../../../src/etcd/schema/layout.ts";
import { encodeMessage, encodeMessageInSteps } from "../../../../src/etcd/schema/protobuf.ts";
import { pieceBytes } from "../../../../src/etcd/schema/steps.ts";
import type { Encodable } from "../../../../src/etcd/schema/types.ts";

const layout = messageLayoutOf("TxnResponse");
const kvs = Array.from({ length: 3000 }, (_, at) => ({ key: Buffer.from(`k${at}`), value: Buffer.alloc(at % 400) }));

function response(list: (count: number) => Iterable<Encodable<"KeyValue">>): Encodable<"TxnResponse"> {
  const inner = [{ responseRange: { kvs: list(0) } }, { responseDeleteRange: { deleted: 2, prevKvs: list(2) } }];
  const responses = [
    { responsePut: { header: { revision: 7 }, prevKv: kvs[1] } },
    { responseTxn: { header: {}, responses: inner } },
    { responseRange: { header: { memberId: 2n ** 63n }, kvs: list(3000), more: true, count: 4000 } },
    { responseTxn: {} },
  ];
  return { header: { revision: 7 }, succeeded: true, responses };
}

function run<Result>(steps: Generator<void, Result>): { readonly result: Result; readonly count: number } {
  for (let count = 1; ; count++) {
    const step = steps.next();
    if (step.done === true) return { result: step.value, count };
  }
}

describe("a message that is encoded in steps", () => {
  const whole = response((count) => kvs.slice(0, count));
  const lazy = (): object => response((count) => kvs.slice(0, count).values());

  it("is the same protobuf", () => {
    const pieces: Buffer[] = [];
    const { result, count } = run(encodeMessageInSteps(layout, lazy(), pieces));
    const expected = encodeMessage(layout, whole);
    expect([result, expected.equals(Buffer.concat(pieces))]).to.deep.equal([expected.length, true]);
    expect(count).to.equal(Math.ceil(expected.length / pieceBytes));
  });

  it("is the same JSON", () => {
    const { result, count } = run(messageToJsonInSteps(layout, lazy()));
    const expected = JSON.stringify(messageToJson(layout, whole));
    expect(Buffer.concat(result).toString()).to.equal(expected);
    expect(count).to.equal(Math.ceil(expected.length / pieceBytes));
  });
});
