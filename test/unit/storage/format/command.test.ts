import { expect } from "chai";
import * as fc from "fast-check";
import { describe, it } from "mocha";
import { decode, encode } from "../../../../src/base/cbor/codec.ts";
import { AssertionError } from "../../../../src/base/errors/assert.ts";
import type { Command } from "../../../../src/kv/command.ts";
import {
  CommandFormatError,
  CommandLimitError,
  decodeCommand,
  encodeCommand,
} from "../../../../src/storage/format/command.ts";
import { anyCommand, wireOf } from "./command-wire.ts";

function bytes(text: string): Uint8Array {
  return new TextEncoder().encode(text);
}

function hex(content: Uint8Array): string {
  return Buffer.from(content).toString("hex");
}

function errorOf(content: Uint8Array): string {
  try {
    decodeCommand(content);
  } catch (error) {
    if (error instanceof CommandFormatError) return error.message.replace(/^.*understands: /, "");
    if (error instanceof CommandLimitError) return `limit: ${error.message}`;
    throw error;
  }
  return "";
}

function isRejected(content: Uint8Array): boolean {
  return errorOf(content) !== "";
}

const put: Command = {
  origin: 2 ** 47 + 5,
  sequence: 300,
  operation: { kind: "put", key: bytes("k"), value: bytes("v"), leaseId: 0, condition: { kind: "absent" } },
};
const transaction: Command = {
  origin: 1,
  sequence: 2,
  idempotency: { key: bytes("i"), requestHash: new Uint8Array(16) },
  operation: {
    kind: "txn",
    transaction: {
      compares: [
        { key: bytes("k"), target: "value", operator: "=", operand: bytes("v") },
        { key: bytes("k"), target: "version", operator: ">", operand: 2 ** 33 },
      ],
      success: [
        { kind: "put", key: bytes("k"), value: bytes("w"), leaseId: 0, ttlMs: 1000 },
        { kind: "range", range: { from: bytes("a"), to: null }, order: "asc", limit: 7, values: true },
      ],
      failure: [
        { kind: "txn", transaction: { compares: [], success: [{ kind: "delete", key: bytes("k") }], failure: [] } },
      ],
    },
  },
};

describe("commands as bytes", () => {
  it("match the generic encoder for every operation, and round-trip", async () => {
    await fc.assert(
      fc.property(anyCommand, (command) => {
        const encoded = encodeCommand(command);
        expect(hex(encoded)).to.equal(hex(encode(wireOf(command))));
        expect(decodeCommand(encoded)).to.deep.equal(command);
      }),
      { numRuns: 1000 },
    );
  });

  it("are format 2", () => {
    expect(hex(encodeCommand(put))).to.equal("8902fb42e00000000000a019012c01416b4176000200");
    expect(hex(encodeCommand(transaction))).to.equal(hex(encode(wireOf(transaction))));
  });

  it("are not changed by encoding later commands", () => {
    const first = encodeCommand(put);
    const before = hex(first);
    encodeCommand(transaction);
    expect(hex(first)).to.equal(before);
  });

  it("hold a command that is longer than any before", () => {
    const value = new Uint8Array(3_000_000).fill(7);
    const command: Command = { ...put, operation: { ...put.operation, value } as Command["operation"] };
    const encoded = encodeCommand(command);
    expect(Buffer.compare(encoded, encode(wireOf(command)))).to.equal(0);
    expect(hex(encodeCommand(put))).to.equal(hex(encode(wireOf(put))));
  });

  it("are not encoded from numbers that would not round-trip", () => {
    for (const revision of [-1, 1.5, 2 ** 53, Number.NaN])
      expect(() => encodeCommand({ ...put, operation: { kind: "compact", revision } })).to.throw(AssertionError);
    expect(decodeCommand(encodeCommand(put))).to.deep.equal(put);
  });

  it("are decoded into views, plain ones also of a Buffer", () => {
    const source = Buffer.concat([Buffer.from([9, 9, 9]), encodeCommand(put), Buffer.from([9])]);
    const { operation } = decodeCommand(source.subarray(3, source.length - 1));
    if (operation.kind !== "put") throw new Error("it is a put");
    expect([operation.key.constructor, operation.value.constructor]).to.deep.equal([Uint8Array, Uint8Array]);
    expect([operation.key.buffer, operation.value.buffer]).to.deep.equal([source.buffer, source.buffer]);
    expect(operation).to.deep.equal(put.operation);
  });
});

describe("bytes that are not a command", () => {
  it("are rejected when cut at any byte, and with one too many", () => {
    for (const encoded of [put, transaction].map(encodeCommand)) {
      for (let end = 0; end < encoded.length; end += 1)
        expect(() => decodeCommand(encoded.subarray(0, end)), `cut at ${end}`).to.throw(CommandFormatError);
      expect(errorOf(Buffer.concat([encoded, Buffer.of(0)]))).to.match(/^bytes after the end/);
    }
  });

  it("are rejected with an item of the wrong kind at any position", () => {
    const unidentifiedConnections = {
      text: "text",
      bytes: bytes("b"),
      null: null,
      true: true,
      negative: -1,
      fraction: 1.5,
      "2^53": 2 ** 53,
      "a 64-bit head": 5n,
      map: {},
      tag: new Date(0),
      undefined: undefined,
    };
    const accepted: string[] = [];
    for (const wire of [put, transaction].map(wireOf))
      for (const path of pathsOf(wire))
        for (const [name, unidentified] of Object.entries(unidentifiedConnections))
          if (!isRejected(encode(withItem(wire, path, unidentified)))) accepted.push(`${path.join(".")} ${name}`);
    expect(accepted).to.deep.equal([
      "4 bytes",
      "5 bytes",
      "4 bytes",
      "7.0.0.0 bytes",
      "7.0.0.3 bytes",
      "7.0.1.0 bytes",
      "7.1.0.1 bytes",
      "7.1.0.2 bytes",
      "7.1.1.1 bytes",
      "7.1.1.2 bytes",
      "7.1.1.2 null",
      "7.1.1.3 true",
      "7.1.1.5 true",
      "7.2.0.1.1.0.1 bytes",
    ]);
  });

  it("are, with any byte changed, either rejected or read as the generic decoder does", async () => {
    const byte = fc.integer({ min: 0, max: 255 });
    await fc.assert(
      fc.property(
        anyCommand,
        fc.array(fc.tuple(fc.nat(), byte), { minLength: 1, maxLength: 3 }),
        (command, changes) => {
          const changed = new Uint8Array(encodeCommand(command));
          for (const [at, value] of changes) changed[at % Math.min(changed.length, 200)] = value;
          let decoded: Command;
          try {
            decoded = decodeCommand(changed);
          } catch (error) {
            expect(error instanceof CommandFormatError || error instanceof CommandLimitError).to.equal(true);
            return;
          }
          expect(decode(encode(wireOf(decoded)))).to.deep.equal(decode(changed));
        },
      ),
      { numRuns: 2000 },
    );
  });

  it("may have heads that are longer than need be, up to 32 bits", () => {
    const [, , ...rest] = encodeCommand(put);
    for (const version of [
      [0x18, 2],
      [0x19, 0, 2],
      [0x1a, 0, 0, 0, 2],
      [0xfb, 0x40, 0, 0, 0, 0, 0, 0, 0],
    ])
      expect(decodeCommand(Uint8Array.from([0x89, ...version, ...rest]))).to.deep.equal(put);
    for (const version of [[0x1b, 0, 0, 0, 0, 0, 0, 0, 2], [0xf9, 0x40, 0], [0xfa, 0x40, 0, 0, 0], [0xc1, 2], [0x1f]])
      expect(() => decodeCommand(Uint8Array.from([0x89, ...version, ...rest]))).to.throw(CommandFormatError);
    expect(() => decodeCommand(Uint8Array.from([0x9f, 2, ...rest, 0xff]))).to.throw(CommandFormatError);
  });

  it("are rejected when a length is beyond their end", () => {
    const encoded = encodeCommand(put);
    const keyAt = hex(encoded).indexOf("416b") / 2;
    for (const head of [[0x42], [0x57], [0x58, 0xff], [0x5a, 0xff, 0xff, 0xff, 0xff], [0x5b, 0, 0, 0, 1, 0, 0, 0, 0]]) {
      const long = Uint8Array.from([...encoded.subarray(0, keyAt), ...head, ...encoded.subarray(keyAt + 1)]);
      expect(() => decodeCommand(long)).to.throw(CommandFormatError);
    }
    for (const list of [[0x9a, 0xff, 0xff, 0xff, 0xff], [0x99, 0xff, 0xff], [0x8a], [0x88], [0x80]])
      expect(() => decodeCommand(Uint8Array.from([...list, ...encoded.subarray(1)]))).to.throw(CommandFormatError);
  });

  const wire = [2, 5, 1, 1, bytes("k"), bytes("v"), 0, 0, 0];
  const rejected: readonly (readonly [what: string, wire: unknown, message: string])[] = [
    ["no array", { 0: 1 }, "it is not an array"],
    ["an older version", [1, ...wire.slice(1)], "its version is 1, this node knows 2"],
    ["an origin of 2^48", [2, 2 ** 48, ...wire.slice(2)], "its origin is out of range"],
    ["a negative origin", [2, -1, ...wire.slice(2)], "item 1 is not a whole number"],
    ["sequence 0", [2, 5, 0, ...wire.slice(3)], "its sequence is 0"],
    ["a sequence that is no whole number", [2, 5, 1.5, ...wire.slice(3)], "item 2 is not a whole number"],
    ["an unknown operation", [2, 5, 1, 99], "its operation is 99"],
    ["operation 0", [2, 5, 1, 0], "its operation is 0"],
    ["an idempotency key twice", [2, 5, 1, 32, bytes("i"), new Uint8Array(16), 32], "its operation is 32"],
    ["an item too many", [...wire, 0], "it has 10 items instead of 9"],
    ["an item too few", wire.slice(0, -1), "it has 8 items instead of 9"],
    ["an empty key", [2, 5, 1, 1, bytes(""), bytes("v"), 0, 0, 0], "its key is empty"],
    ["a key that is text", [2, 5, 1, 1, "k", bytes("v"), 0, 0, 0], "item 4 is not bytes"],
    ["an unknown condition", [2, 5, 1, 2, bytes("k"), 9, 0], "its condition is 9"],
    [
      "a revision without its condition",
      [2, 5, 1, 2, bytes("k"), 0, 3],
      "its condition has a revision that it does not use",
    ],
    ["pairs that are no list", [2, 5, 1, 3, 1], "its pairs are not keys and values"],
    ["no pairs", [2, 5, 1, 3, []], "its pairs are not keys and values"],
    ["half a pair", [2, 5, 1, 3, [bytes("a")]], "its pairs are not keys and values"],
    ["a key twice", [2, 5, 1, 3, [bytes("a"), bytes("1"), bytes("a"), bytes("2")]], "it puts one key twice"],
    ["a time to live below a second", [2, 5, 1, 7, 999], "limit: a time to live in ms: 999, and the minimum is 1000"],
    [
      "a time to live above a year",
      [2, 5, 1, 4, bytes("k"), bytes("v"), 366 * 86_400_000, 0, 0],
      "limit: a time to live in ms: 31622400000, and the limit is 31536000000",
    ],
    ["no leases to keep alive", [2, 5, 1, 8, []], "it keeps 0 leases alive"],
    [
      "1001 leases to keep alive",
      [2, 5, 1, 8, Array(1001).fill(1)],
      "limit: leases to keep alive: 1001, and the limit is 1000",
    ],
    [
      "4097 leases to expire",
      [2, 5, 1, 13, Array(8194).fill(1)],
      "limit: leases to expire: 4097, and the limit is 4096",
    ],
    [
      "a name of 257 bytes",
      [2, 5, 1, 14, 1, new Uint8Array(257), null, 0],
      "limit: UTF-8 bytes in the name: 257, and the limit is 256",
    ],
    [
      "a setting of 16 385 bytes",
      [2, 5, 1, 14, 2, bytes("g"), new Uint8Array(16_385), 0],
      "limit: bytes in the stored form of the token or cache group: 16385, and the limit is 16384",
    ],
    [
      "a long name of an unknown kind of setting",
      [2, 5, 1, 14, 9, new Uint8Array(257), null, 0],
      "its setting is of kind 9",
    ],
    ["a long name before a malformed item", [2, 5, 1, 14, 1, new Uint8Array(257), 7, 0], "item 6 is not bytes"],
    ["a range to a number", [2, 5, 1, 5, bytes("a"), 1], "item 5 is not bytes"],
    ["an empty idempotency key", [2, 5, 1, 32, bytes(""), new Uint8Array(16), ...wire.slice(3)], "its key is empty"],
    [
      "an idempotency key of 129 bytes",
      [2, 5, 1, 32, new Uint8Array(129), new Uint8Array(16), ...wire.slice(3)],
      "limit: bytes in the idempotency key: 129, and the limit is 128",
    ],
    [
      "a hash of 15 bytes",
      [2, 5, 1, 32, bytes("i"), new Uint8Array(15), ...wire.slice(3)],
      "its request hash has 15 bytes",
    ],
    ...(
      [
        ["a session's id of 15 bytes", 15, 1, 1, "its session has an id that none has"],
        ["a number below the awaited one", 16, 4, 5, "it is write 4 of a session that awaits 5"],
        ["a session that awaits number 0", 16, 1, 0, "it is write 1 of a session that awaits 0"],
        [
          "a number 4096 above the awaited one",
          16,
          4097,
          1,
          "limit: awaited writes of the session: 4097, and the limit is 4096",
        ],
        [
          "a number of 16 digits",
          16,
          1e15,
          1e15,
          "limit: the number of a write in its session: 1000000000000000, and the limit is 999999999999999",
        ],
      ] as const
    ).map(([what, idBytes, number, awaited, why]): [string, unknown[], string] => [
      what,
      [2, 5, 1, 33, new Uint8Array(idBytes), new Uint8Array(16), number, awaited, ...wire.slice(3)],
      why,
    ]),
    [
      "a transaction of 1025 operations",
      [2, 5, 1, 6, [[], Array(1025).fill([2, bytes("k")]), []]],
      "limit: operations in the transaction: 1025, and the limit is 1024",
    ],
    [
      "a transaction of 1025 compares",
      [2, 5, 1, 6, [Array(1025).fill([bytes("k"), 1, 0, 1]), [], []]],
      "limit: compares in the transaction: 1025, and the limit is 1024",
    ],
    [
      "a transaction that grants 129 leases",
      [2, 5, 1, 6, [[], Array(129).fill([1, bytes("k"), bytes(""), 0, 1000]), []]],
      "limit: puts with a ttl in the transaction: 129, and the limit is 128",
    ],
    ["a transaction of two branches", [2, 5, 1, 6, [[], []]], "it has 2 items instead of 3"],
    ["a compare of an unknown target", [2, 5, 1, 6, [[[bytes("k"), 4, 0, 1]], [], []]], "a compare of an unknown kind"],
    ["a compare of a value with a number", [2, 5, 1, 6, [[[bytes("k"), 0, 0, 1]], [], []]], "item 3 is not bytes"],
    ["an unknown step", [2, 5, 1, 6, [[], [[99]], []]], "an operation 99 in its transaction"],
    ["a step of more items", [2, 5, 1, 6, [[], [[2, bytes("k"), 0]], []]], "it has 3 items instead of 2"],
    ["a range of no items", [2, 5, 1, 6, [[], [[3, bytes("a"), null, false, 0, true]], []]], "a range of 0 items"],
    [
      "a range of 10 001 items",
      [2, 5, 1, 6, [[], [[3, bytes("a"), null, false, 10_001, true]], []]],
      "limit: items of a range: 10001, and the limit is 10000",
    ],
    [
      "transactions nested without end",
      [2, 5, 1, 6, nested(140)],
      "limit: levels of the transaction: 129, and the limit is 128",
    ],
  ];
  for (const [what, wrong, message] of rejected)
    it(`are rejected for ${what}`, () => {
      expect(errorOf(encode(wrong))).to.equal(message);
    });

  it("compare ranges of at most 10 000 keys in all, from cluster version 18 on", () => {
    const compares = (count: number) => [[bytes(""), null, count, 7, 0]];
    const decoding = (count: number, version: number) => () =>
      decodeCommand(encode([2, 5, 1, 6, [compares(count), [], [[6, [compares(5000), [], []]]]]]), version);
    expect(decoding(5000, 18)).not.to.throw();
    expect(decoding(5001, 18)).to.throw(CommandLimitError, "10001, and the limit is 10000");
    expect(decoding(0, 17)).to.throw(CommandLimitError, "compares of ranges");
  });

  it("have at most 128 operations and compares below cluster version 16", () => {
    const ofOperations = (count: number) => [[], Array(count).fill([2, bytes("k")]), []];
    const ofCompares = (count: number) => [Array(count).fill([bytes("k"), 1, 0, 1]), [], []];
    for (const transactionOf of [ofOperations, ofCompares]) {
      const decoding = (count: number, version: number) => () =>
        decodeCommand(encode([2, 5, 1, 6, transactionOf(count)]), version);
      expect(decoding(128, 15)).not.to.throw();
      expect(decoding(129, 15)).to.throw(CommandLimitError, "129, and the limit is 128");
      expect(decoding(1024, 16)).not.to.throw();
    }
  });
});

/** Transactions nested `depth` levels deep. */
function nested(depth: number): unknown[] {
  return [[], depth === 0 ? [] : [[6, nested(depth - 1)]], []];
}

type Path = readonly number[];

/** The paths of all nested items, without descending into byte strings. */
function pathsOf(item: unknown): Path[] {
  if (!Array.isArray(item)) return [];
  return item.flatMap((inner: unknown, at): Path[] => [[at], ...pathsOf(inner).map((path) => [at, ...path])]);
}

function withItem(items: unknown, [at = 0, ...further]: Path, item: unknown): unknown[] {
  const changed = [...(items as unknown[])];
  changed[at] = further.length === 0 ? item : withItem(changed[at], further, item);
  return changed;
}
