/**
 * @module
 * Parsers of what comes from other nodes and threads.
 */

import { parseFrame } from "../../../src/actors/transport/incoming-link.ts";
import {
  encodeSnapshotAck,
  encodeSnapshotChunk,
  parseSnapshotAck,
  parseSnapshotChunk,
} from "../../../src/actors/transport/snapshot-frame.ts";
import { encodeFrame, frameLengthBytes } from "../../../src/actors/transport/wire/frame.ts";
import {
  encodeHandshake,
  encodeHandshakeResponse,
  parseHandshake,
  parseHandshakeResponse,
} from "../../../src/actors/transport/wire/handshake.ts";
import { defaultLinkLimits } from "../../../src/actors/transport/wire/limits.ts";
import { type PeerMessage, peerMessageToWire } from "../../../src/actors/transport/wire/message-parser.ts";
import { messageToWire } from "../../../src/actors/transport/wire/message-writer.ts";
import { encodeReceipt, parseReceipt } from "../../../src/actors/transport/wire/receipt.ts";
import { decodeUntrusted, encode } from "../../../src/base/cbor/codec.ts";
import { defaultCodecLimits } from "../../../src/base/cbor/well-formed.ts";
import type { Operation } from "../../../src/kv/command.ts";
import { wholeRange } from "../../../src/kv/transaction.ts";
import { decodeCommand, encodeCommand } from "../../../src/storage/format/command.ts";
import { configurationFromWire, configurationToWire } from "../../../src/storage/format/configuration.ts";
import { defaultEntryLimits, encodeEntries, entriesFromPeer } from "../../../src/storage/format/entries.ts";
import {
  sampleConfiguration,
  sampleEntries,
  sampleMessages,
  sampleServices,
} from "../../unit/actors/transport/sample.ts";
import { always, deleteKeys, keys, nested, putKey, readKeys } from "../../unit/kv/range-commands.ts";
import { orRejected, rejected, type Target } from "./target.ts";

const malformed = ["CodecError", "PeerProtocolError"];
const context = { limits: defaultLinkLimits, localNode: { nodeId: "n1" } };
const [key, value] = [Buffer.from("key"), Buffer.from("value")];
const none = { kind: "none" } as const;

const operations: readonly Operation[] = [
  { kind: "put", key, value, leaseId: 0, condition: none },
  { kind: "put", key, value, leaseId: 0, ttlMs: 30_000, condition: { kind: "modRevision", revision: 7 } },
  { kind: "putAll", pairs: [{ key, value }] },
  { kind: "delete", key, condition: { kind: "present" } },
  { kind: "deleteRange", range: { from: key, to: null } },
  { kind: "deleteRange", range: { from: key, to: null }, modRevisionMax: 7 },
  {
    kind: "txn",
    transaction: {
      compares: [{ key, target: "value", operator: "=", operand: value }],
      success: [{ kind: "get", key }],
      failure: [
        { kind: "range", range: { from: key, to: value }, order: "desc", limit: 3, values: true },
        { kind: "range", range: { from: key, to: null }, order: "asc", limit: wholeRange, values: false },
      ],
    },
  },
  {
    kind: "txn",
    transaction: {
      compares: [{ range: { from: key, to: null }, count: 3, modRevisionMax: 7, expiredBy: 2 ** 40 }],
      success: [{ kind: "put", key, value, leaseId: 0, ttlMs: 0, joinsLine: true }],
      failure: [{ kind: "put", key, value, leaseId: 0, ttlMs: 0, track: true }],
    },
    now: 7,
  },
  {
    kind: "rangeTxn",
    transaction: {
      compares: [
        { range: keys("a*"), target: "value", operator: "!=", operand: value },
        { range: keys("a"), target: "leaseId", operator: "<", operand: -3n },
        { range: keys("*"), target: "modRevision", operator: ">", operand: -1 },
      ],
      success: [putKey("a", { leaseId: 2n ** 60n }), putKey("b", { value: null, leaseId: null, previous: true })],
      failure: [nested(always(deleteKeys("a*", true), readKeys("*", { revision: 4, sortBy: "value", limit: 2 })))],
    },
  },
  { kind: "leaseGrant", ttlMs: 5_000 },
  { kind: "leaseKeepAlive", leaseIds: [128, 256] },
  { kind: "leaseRevoke", leaseId: 128 },
  { kind: "compact", revision: 9 },
  { kind: "metadata", space: "caches", name: key, value, expected: "absent" },
];

const messages: readonly PeerMessage[] = [
  ...sampleMessages("n2", "n1").map((message): PeerMessage => ({ kind: "core", message, entries: undefined })),
  ...sampleServices.map((message): PeerMessage => ({ kind: "service", message })),
];

const hello = {
  clusterId: "c1",
  from: "n2",
  to: "n1",
  incarnation: "0123456789abcdef0123456789abcdef",
  purpose: "messages",
  raftAddr: "127.0.0.1:9092",
  voteHoldMs: 0,
  clusterVersionMax: 1,
  clusterVersion: 1,
} as const;

export const wireTargets: readonly Target[] = [
  {
    name: "cbor",
    valid: [
      ...sampleMessages("n1", "n2").map((message) => encode([messageToWire(message, undefined)])),
      encode({ a: [1, { b: "c" }], d: new Uint8Array(9), e: null, f: [true, -(2 ** 40), 0.1] }),
    ],
    read: (bytes) => orRejected(malformed, () => decodeUntrusted(bytes, defaultCodecLimits)),
    write: encode,
  },
  {
    name: "entries",
    valid: [encodeEntries(sampleEntries)],
    read: (bytes) => orRejected(malformed, () => entriesFromPeer(bytes, 8, defaultEntryLimits)),
    write: encodeEntries,
  },
  {
    name: "commands",
    valid: [
      ...operations.map((operation) => encodeCommand({ origin: 7, sequence: 3, operation })),
      ...operations.map((operation) =>
        encodeCommand({ origin: 7, sequence: 3, principal: { token: key, index: 5 }, operation }),
      ),
    ],
    read: (bytes) => orRejected(["CommandFormatError", "CommandLimitError"], () => decodeCommand(bytes)),
    write: encodeCommand,
  },
  {
    name: "configurations",
    valid: [encode(configurationToWire(sampleConfiguration))],
    read: (bytes) => orRejected(malformed, () => configurationFromWire(decodeUntrusted(bytes, defaultCodecLimits))),
    write: (configuration) => encode(configurationToWire(configuration)),
  },
  {
    name: "frames",
    valid: [...messages.map((message) => bodyOf([peerMessageToWire(message)])), bodyOf([])],
    read: (bytes) => orRejected(malformed, () => parseFrame(bytes, "n2", context)),
    write: (parsed: readonly PeerMessage[]) => bodyOf(parsed.map(peerMessageToWire)),
  },
  {
    name: "hellos",
    valid: [encodeHandshake(hello).subarray(frameLengthBytes)],
    read: (bytes) => {
      const parsed = parseHandshake(bytes);
      return "code" in parsed ? rejected : parsed;
    },
    write: (parsed: ReturnType<typeof parseHandshake>) =>
      "code" in parsed ? new Uint8Array(0) : encodeHandshake(parsed).subarray(frameLengthBytes),
  },
  {
    name: "answers to hellos",
    valid: [
      encodeHandshakeResponse({ accepted: true, nodeId: "n1", incarnation: hello.incarnation, clusterVersionMax: 1 }),
      encodeHandshakeResponse({ accepted: false, code: "wrongCluster", detail: "it is of another cluster" }),
    ].map((frame) => frame.subarray(frameLengthBytes)),
    // Invalid input parses as a rejection without a version.
    read: (bytes) => {
      const response = parseHandshakeResponse(bytes);
      return !response.accepted && response.version === undefined ? rejected : response;
    },
  },
  {
    name: "chunks of snapshots",
    valid: encodeSnapshotChunk({ offset: 5, bytes: value, last: true }, 1_000).map((frame) =>
      frame.slice(frameLengthBytes),
    ),
    read: (bytes) => orRejected(malformed, () => parseSnapshotChunk(bytes, context)),
    write: (chunk) => Buffer.concat(encodeSnapshotChunk(chunk, 1_000_000)).subarray(frameLengthBytes),
  },
  {
    name: "answers to chunks",
    valid: [encodeSnapshotAck({ offset: 2 ** 40, accepted: true }).subarray(frameLengthBytes)],
    read: (bytes) => orRejected(malformed, () => parseSnapshotAck(bytes, context)),
    write: (ack) => encodeSnapshotAck(ack).subarray(frameLengthBytes),
  },
  {
    name: "receipts",
    valid: [encodeReceipt({ cause: "messages", term: 2 ** 40 }).subarray(frameLengthBytes)],
    read: (bytes) => orRejected(malformed, () => parseReceipt(bytes, context.limits)),
    write: (receipt) => encodeReceipt(receipt).subarray(frameLengthBytes),
  },
];

function bodyOf(wires: readonly unknown[]): Uint8Array {
  return encodeFrame(wires).subarray(frameLengthBytes);
}
