/**
 * @module
 * The handshake: the first frame in each direction of a connection. It identifies both nodes, and checks that they are
 * compatible.
 */

import { decodeUntrusted } from "../../../base/cbor/codec.ts";
import { CodecError } from "../../../base/cbor/codec-error.ts";
import type { NodeId } from "../../../raft/types.ts";
import { addressOf, incarnationOf, listOf, nodeIdOf, tupleOf, wholeOf, wordOf } from "../../../storage/format/field.ts";
import { encodeFrame } from "./frame.ts";

/** The first item of every handshake and response, in all versions. The version comes second. */
const magic = "balsa-peer";

/**
 * The handshake's version. Version 3 adds the highest cluster version that the node reads; a node of version 2 reads
 * only cluster version 1. Both are supported: a response uses its handshake's version, and a handshake that is rejected
 * for its version is sent again as version 2.
 */
export type HelloVersion = 2 | 3;
export const protocolVersion: HelloVersion = 3;
export const oldestVersion: HelloVersion = 2;
/** The cluster version of a node whose handshake has none. */
export const unsaidLevel = 1;

/** A connection carries messages, or one snapshot. */
export type Purpose = "messages" | "snapshot";

export interface Hello {
  readonly clusterId: string;
  readonly from: NodeId;
  readonly to: NodeId;
  /** The incarnation of the dialer's data directory. */
  readonly incarnation: string;
  readonly purpose: Purpose;
  /** `host:port` at which the dialer itself can be dialled. */
  readonly raftAddr: string;
  /** With lease reads: how long the dialer withholds its vote after contact with a leader. Otherwise 0. */
  readonly voteHoldMs: number;
  /** The highest cluster version that the dialer reads. */
  readonly levelMax: number;
  /** The version of the dialer's cluster. It writes formats up to this version. */
  readonly level: number;
}

/** A handshake as received. */
export interface VersionedHello extends Hello {
  readonly version: HelloVersion;
}

export type HelloRefusal =
  /** Not a handshake, or one of another protocol version. */
  | "wrongProtocol"
  | "wrongCluster"
  /** The dialer wants another node. */
  | "wrongNode"
  /** The dialer uses this node's own id. */
  | "ownId"
  /** The configuration lists another data directory under this id. */
  | "wrongIncarnation"
  /** The dialer's vote hold differs from this node's, so no leader lease could rely on both. */
  | "otherLease"
  /** The dialer is not a member, or no longer one. */
  | "notMember"
  /**
   * The certificate does not belong to the claimed node. Sent only over TLS, because older releases do not know this
   * code.
   */
  | "wrongCertificate"
  /** This node has reached its connection limit. */
  | "tooManyConnections";

const refusals = [
  "wrongProtocol",
  "wrongCluster",
  "wrongNode",
  "ownId",
  "wrongIncarnation",
  "otherLease",
  "notMember",
  "wrongCertificate",
  "tooManyConnections",
] as const satisfies readonly HelloRefusal[];

export interface Refusal {
  readonly code: HelloRefusal;
  /** A sentence for the logs of both nodes. */
  readonly detail: string;
}

export type HelloAnswer =
  | { readonly accepted: true; readonly nodeId: NodeId; readonly incarnation: string; readonly levelMax: number }
  /** `version` is the protocol version in which the rejection was sent. */
  | ({ readonly accepted: false; readonly version: unknown } & Refusal);

/** What a node must know about itself and its cluster to validate a handshake. */
export interface Doorkeeper {
  readonly nodeId: NodeId;
  readonly clusterId: string;
  readonly voteHoldMs: number;
  readonly levelMax: number;
  /** The cluster version that a member must be able to read now. */
  clusterLevel(): number;
  /** The incarnation of that node's data directory. Empty or undefined allows any. */
  expectedIncarnation(nodeId: NodeId): string | undefined;
  /**
   * Whether that node may have been replaced without this node's knowledge. If so, any incarnation is accepted: a node
   * that was offline must accept a leader that joined meanwhile.
   */
  mayBeReplaced(nodeId: NodeId): boolean;
  /** The address of another live process with the same data directory; undefined if there is none. */
  runsElsewhere(hello: Hello): string | undefined;
}

const namePattern = /^[\x21-\x7e]{1,128}$/;
const detailPattern = /^[\x20-\x7e]{0,512}$/;
const purposes = ["messages", "snapshot"] as const;

export function encodeHello(hello: Hello, version: HelloVersion = protocolVersion): Uint8Array {
  const { clusterId, from, to, incarnation, purpose, raftAddr, voteHoldMs, levelMax, level } = hello;
  const levels = version === 2 ? [] : [levelMax, level];
  return encodeFrame([magic, version, clusterId, from, to, incarnation, purpose, raftAddr, voteHoldMs, ...levels]);
}

/** Pass the handshake's version, so that its sender can read the response. */
export function encodeHelloAnswer(
  answer: Extract<HelloAnswer, { accepted: true }> | ({ readonly accepted: false } & Refusal),
  version: HelloVersion = protocolVersion,
): Uint8Array {
  if (!answer.accepted) return encodeFrame([magic, version, false, answer.code, printable(answer.detail)]);
  const level = version === 2 ? [] : [answer.levelMax];
  return encodeFrame([magic, version, true, answer.nodeId, answer.incarnation, ...level]);
}

const helloCodecLimits = { depthMax: 2, itemsMax: 32, textBytesMax: 1024 };

/** Parses a handshake, or returns why it is invalid. Magic and version are checked before any other field. */
export function parseHello(frame: Uint8Array): VersionedHello | Refusal {
  return orWrongProtocol(() => {
    const fields = listOf(decodeUntrusted(frame, helloCodecLimits), "hello");
    const version = versionOf(fields);
    if (version === undefined) return otherProtocol(fields);
    const [, , clusterId, from, to, incarnation, purpose, raftAddr, voteHoldMs, ...levels] = tupleOf(
      fields,
      version === 2 ? 9 : 11,
      "hello",
    );
    const [levelMax = unsaidLevel, level = unsaidLevel] = levels;
    return {
      version,
      clusterId: textOf(clusterId, namePattern, "clusterId"),
      from: nodeIdOf(from, "from"),
      to: nodeIdOf(to, "to"),
      incarnation: incarnationOf(incarnation, "incarnation"),
      purpose: wordOf(purpose, purposes, "purpose"),
      raftAddr: addressOf(raftAddr, "raftAddr"),
      voteHoldMs: wholeOf(voteHoldMs, "voteHoldMs"),
      levelMax: wholeOf(levelMax, "levelMax"),
      level: wholeOf(level, "level"),
    };
  });
}

/** Parses the response to a handshake. An invalid response counts as a rejection. */
export function parseHelloAnswer(frame: Uint8Array): HelloAnswer {
  const answer = orWrongProtocol((): HelloAnswer | Refusal => {
    const fields = listOf(decodeUntrusted(frame, helloCodecLimits), "answer");
    const version = versionOf(fields);
    // A rejection has the same form in every version.
    if (version === undefined && (fields[0] !== magic || fields[2] !== false)) return otherProtocol(fields);
    if (fields[2] === true) {
      const [, , , nodeId, incarnation, levelMax = unsaidLevel] = tupleOf(fields, version === 2 ? 5 : 6, "answer");
      return {
        accepted: true,
        nodeId: nodeIdOf(nodeId, "nodeId"),
        incarnation: incarnationOf(incarnation, "incarnation"),
        levelMax: wholeOf(levelMax, "levelMax"),
      };
    }
    const [, , , code, detail] = tupleOf(fields, 5, "answer");
    return {
      accepted: false,
      version: fields[1],
      code: wordOf(code, refusals, "code"),
      detail: textOf(detail, detailPattern, "detail"),
    };
  });
  return "accepted" in answer ? answer : { accepted: false, version: undefined, ...answer };
}

/** Why the handshake is rejected; undefined if it is accepted. */
export function refusalOf(hello: Hello, keeper: Doorkeeper): Refusal | undefined {
  const { from, to, clusterId, incarnation } = hello;
  if (clusterId !== keeper.clusterId) {
    return {
      code: "wrongCluster",
      detail:
        `${from} belongs to cluster ${clusterId}, ${keeper.nodeId} to ${keeper.clusterId}; ` +
        "a node joins another cluster on an empty directory, with --join",
    };
  }
  if (from === keeper.nodeId) {
    return {
      code: "ownId",
      detail: `${from} is this node's own id: two nodes are started under it, or it dials itself`,
    };
  }
  if (to !== keeper.nodeId) {
    return { code: "wrongNode", detail: `${from} wants ${to}, but this address is that of ${keeper.nodeId}` };
  }
  const expected = keeper.mayBeReplaced(from) ? "" : keeper.expectedIncarnation(from);
  return (
    levelRefusal(from, hello.levelMax, keeper.clusterLevel()) ??
    levelRefusal(keeper.nodeId, keeper.levelMax, hello.level) ??
    incarnationRefusal(from, incarnation, expected) ??
    copyRefusal(hello, keeper) ??
    leaseRefusal(hello, keeper)
  );
}

/** Rejects a node that cannot read the formats that the cluster writes. */
export function levelRefusal(nodeId: NodeId, levelMax: number, level: number): Refusal | undefined {
  if (levelMax >= level) return undefined;
  const detail =
    `${nodeId} reads formats up to cluster version ${levelMax}, and the cluster writes those of version ${level}: ` +
    `start ${nodeId} with a release that reads them`;
  return { code: "wrongProtocol", detail };
}

/** Two processes on copies of one directory would be counted as one member, and acknowledge for each other. */
function copyRefusal(hello: Hello, keeper: Doorkeeper): Refusal | undefined {
  const address = keeper.runsElsewhere(hello);
  if (address === undefined) return undefined;
  const detail =
    `${hello.from} runs at ${address}, on the same data directory or the one that this is a copy of: ` +
    `end one of the two. To add a node, start it on an empty directory, with an id of its own and --join`;
  return { code: "wrongIncarnation", detail };
}

/** A leader's lease is only as long as the shortest vote hold that it relies on, so all nodes must use the same one. */
function leaseRefusal({ from, voteHoldMs }: Hello, keeper: Doorkeeper): Refusal | undefined {
  if (voteHoldMs === keeper.voteHoldMs) return undefined;
  const detail =
    `${leaseOf(from, voteHoldMs)}, ${leaseOf(keeper.nodeId, keeper.voteHoldMs)}: ` +
    "start all nodes with the same --lease-reads, --tick-ms and --election-timeout-ticks";
  return { code: "otherLease", detail };
}

function leaseOf(nodeId: NodeId, voteHoldMs: number): string {
  return voteHoldMs === 0 ? `${nodeId} has no lease reads` : `${nodeId} has lease reads of ${voteHoldMs} ms`;
}

/**
 * Rejects a node whose data directory is not the expected one. Both ends check this at the handshake, and again while
 * connected.
 */
export function incarnationRefusal(
  nodeId: NodeId,
  incarnation: string,
  expected: string | undefined = "",
): Refusal | undefined {
  if (expected === "" || expected === incarnation) return undefined;
  const detail =
    `the data directory of ${nodeId} is ${incarnation === "" ? "unnamed" : incarnation}, the cluster knows ${expected}: ` +
    "if the node was replaced, end the process on the old directory; else give the node its old directory, or, when " +
    `that is lost for good, run: balsa member replace ${nodeId}${incarnation === "" ? "" : ` --incarnation ${incarnation}`}`;
  return { code: "wrongIncarnation", detail };
}

/** Undefined if this node does not support the version. */
function versionOf([word, version]: readonly unknown[]): HelloVersion | undefined {
  return word === magic && (version === 2 || version === 3) ? version : undefined;
}

function otherProtocol(fields: readonly unknown[]): Refusal {
  if (fields[0] !== magic) return { code: "wrongProtocol", detail: "it does not speak Balsa's peer protocol" };
  const version = Number.isSafeInteger(fields[1]) ? String(fields[1]) : "unknown";
  return {
    code: "wrongProtocol",
    detail: `its version of the peer protocol is ${version}, here it is ${protocolVersion}`,
  };
}

function orWrongProtocol<T>(parse: () => T): T | Refusal {
  try {
    return parse();
  } catch (error) {
    if (error instanceof CodecError) return { code: "wrongProtocol", detail: `its first frame is invalid: ${error.message}` };
    throw error;
  }
}

function textOf(value: unknown, pattern: RegExp, name: string): string {
  if (typeof value === "string" && pattern.test(value)) return value;
  throw new CodecError(`${name} is invalid`, 0);
}

function printable(detail: string): string {
  return detail.replace(/[^\x20-\x7e]/g, "?").slice(0, 512);
}
