/**
 * @module
 * Seeded fuzzing of the framing and the codecs: valid messages survive any division into chunks, and damaged ones cause
 * nothing but an EtcdError.
 */

import { expect } from "chai";
import { describe, it } from "mocha";
import { Random } from "../../../../scripts/stage/random.ts";
import { EtcdError } from "../../../../src/etcd/errors.ts";
import { type EtcdMethod, methods } from "../../../../src/etcd/methods.ts";
import { jsonToProtobuf, messageToJson } from "../../../../src/etcd/schema/json.ts";
import {
  type MessageLayout,
  messageLayoutOf,
  type ProtobufField,
  type ProtobufFields,
} from "../../../../src/etcd/schema/layout.ts";
import { decodeMessage, encodeMessage } from "../../../../src/etcd/schema/protobuf.ts";
import { FrameSplitter, JsonSplitter, type Splitter } from "../../../../src/etcd/transport/framing.ts";
import { frameOf } from "../../../support/etcd/grpc.ts";

const seeds = 800;
const bytesMax = 1_000_000;
const requests = Object.values<EtcdMethod>(methods).map(([, , request]) => messageLayoutOf(request));

/** Returns integers below its argument. */
type Below = (bound: number) => number;

function generator(seed: number): Below {
  const random = new Random(seed);
  return (bound) => random.below(bound);
}

function randomMessage(below: Below, { fields, defaults }: MessageLayout, depth: number): ProtobufFields {
  const message = { ...defaults };
  for (const field of fields) {
    if (below(4) === 0 || (field.kind === "message" && depth > 3)) continue;
    for (const name of field.excludes) message[name] = defaults[name];
    const value = (): unknown => randomValue(below, field, depth);
    message[field.name] = field.isRepeated ? Array.from({ length: below(3) }, value) : value();
  }
  return message;
}

function randomValue(below: Below, { kind, message }: ProtobufField, depth: number): unknown {
  const bits = (BigInt(below(2 ** 32)) << 32n) | BigInt(below(2 ** 32));
  if (kind === "message") return randomMessage(below, message, depth + 1);
  if (kind === "bytes") return Buffer.from(Array.from({ length: below(2) * below(150) }, () => below(256)));
  if (kind === "string") return Array.from({ length: below(9) }, () => '"\\{}[]é,'[below(8)]).join("");
  if (kind === "bool") return below(2) === 0;
  if (kind === "id") return BigInt.asIntN(1 + below(64), bits);
  if (kind === "uid") return bits;
  return kind === "int" ? Number(BigInt.asIntN(1 + below(53), bits)) : below(6);
}

interface Format {
  readonly name: string;
  splitter(): Splitter;
  write(layout: MessageLayout, message: ProtobufFields): Buffer;
  toProtobuf(layout: MessageLayout, message: Buffer): Buffer;
}

const formats: readonly Format[] = [
  {
    name: "gRPC",
    splitter: () => new FrameSplitter(bytesMax),
    write: (layout, message) => frameOf(encodeMessage(layout, message)),
    toProtobuf: (_, message) => message,
  },
  {
    name: "JSON",
    splitter: () => new JsonSplitter(bytesMax),
    write: (layout, message) => Buffer.from(`${JSON.stringify(messageToJson(layout, message))}\n`),
    toProtobuf: (layout, message) => jsonToProtobuf(layout, message.toString()),
  },
];

/** Decodes after the last chunk, which shows that later chunks do not overwrite earlier messages. */
function receive(below: Below, format: Format, layout: MessageLayout, bytes: Buffer): ProtobufFields[] {
  const [splitter, chunkBytesMax] = [format.splitter(), 1 + below(2) * below(600)];
  const messages: Buffer[] = [];
  for (let at = 0; at < bytes.length;) {
    const end = at + 1 + below(chunkBytesMax);
    splitter.push(bytes.subarray(at, end));
    at = end;
    for (let message = splitter.next(); message !== undefined; message = splitter.next()) messages.push(message);
  }
  return messages.map((message) => decodeMessage(layout, format.toProtobuf(layout, message)));
}

function sample(below: Below, format: Format): { layout: MessageLayout; messages: ProtobufFields[]; bytes: Buffer } {
  const layout = requests[below(2) * below(requests.length)] ?? messageLayoutOf("Empty");
  const chosen = below(4) === 0 ? messageLayoutOf("TxnRequest") : layout;
  const messages = Array.from({ length: 1 + below(3) }, () => randomMessage(below, chosen, 0));
  return { layout: chosen, messages, bytes: Buffer.concat(messages.map((message) => format.write(chosen, message))) };
}

for (const format of formats)
  describe(`the framing of ${format.name}`, () => {
    it("delivers the same messages for any division into chunks", () => {
      for (let seed = 0; seed < seeds / 5; seed++) {
        const below = generator(seed);
        const { layout, messages, bytes } = sample(below, format);
        expect(receive(below, format, layout, bytes), `seed ${seed}`).to.deep.equal(messages);
      }
    });

    it("throws only EtcdErrors for damaged bytes", () => {
      let rejected = 0;
      for (let seed = 0; seed < seeds; seed++) {
        const below = generator(seed);
        const { layout, bytes } = sample(below, format);
        for (let edits = 1 + below(3); edits > 0; edits--)
          bytes[below(bytes.length)] = below(2) === 0 ? below(256) : (bytes[below(bytes.length)] ?? 0);
        try {
          receive(below, format, layout, bytes);
        } catch (error) {
          expect(error, `seed ${seed}`).to.be.instanceOf(EtcdError);
          rejected++;
        }
      }
      expect(rejected).to.be.within(seeds / 10, seeds - 10);
    });
  });

describe("the limits of the framing", () => {
  const split = (splitter: Splitter, bytes: Buffer) => (): unknown => {
    splitter.push(bytes);
    return splitter.next();
  };

  it("reject a large frame by its prefix, and a compressed one", () => {
    expect(split(new FrameSplitter(9), Buffer.from("00ffffffff", "hex"))).to.throw(
      "larger than max (4294967295 vs. 9)",
    );
    expect(split(new FrameSplitter(9), Buffer.from("0100000000", "hex"))).to.throw("compressed flag");
  });

  it("reject JSON that is too long, deep or wide before it is parsed", () => {
    expect(split(new JsonSplitter(9), Buffer.from('{"key":"aaaa'))).to.throw("larger than max");
    for (const text of ["[".repeat(400), `[${"0,".repeat(140_000)}`])
      expect(split(new JsonSplitter(bytesMax), Buffer.from(`{"a":${text}`))).to.throw("too many operations");
  });
});
