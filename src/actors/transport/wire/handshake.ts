/**
 * @module
 * The first frame in each direction of a connection: who calls whom, and whether they belong together.
 */

import { decodeUntrusted } from "../../../base/cbor/codec.ts";
import { CodecError } from "../../../base/cbor/codec-error.ts";
import type { NodeId } from "../../../raft/types.ts";
import { addressOf, incarnationOf, listOf, nodeIdOf, tupleOf, wholeOf, wordOf } from "../../../storage/format/field.ts";
import { encodeFrame } from "./frame.ts";

/** First item of every hello and answer, in all versions; the version comes second. */
const magic = "balsa-peer";

/**
 * Of the hello. Version 3 says which level of entries, messages and snapshots the node reads; a node of version 2 reads
 * the first. Both are spoken: a hello is answered in its own version, and one that is refused for it is said again in 2.
 */
export type HelloVersion = 2 | 3;
export const protocolVersion: HelloVersion = 3;
export const oldestVersion: HelloVersion = 2;
/** What nodes read that do not say it. */
export const unsaidLevel = 1;

/** A connection carries messages, or one snapshot. */
export type Purpose = "messages" | "snapshot";

export interface Hello {
  readonly clusterId: string;
  readonly from: NodeId;
  readonly to: NodeId;
  /** Of the dialer's data directory. */
  readonly incarnation: string;
  readonly purpose: Purpose;
  /** `host:port` at which the dialer itself can be dialled. */
  readonly raftAddr: string;
  /** How long the dialer elects nobody once it has heard a leader, for that one's lease; 0 without lease reads. */
  readonly voteHoldMs: number;
  /** The highest level that the dialer reads. */
  readonly levelMax: number;
  /** That of its cluster: it writes formats up to this one. */
  readonly level: number;
}

/** As it came. */
export interface VersionedHello extends Hello {
  readonly version: HelloVersion;
}

export type HelloRefusal =
  /** Not a hello at all, or one of another protocol version. */
  | "wrongProtocol"
  | "wrongCluster"
  /** The node called is another one. */
  | "wrongNode"
  /** It calls itself by this node's own id. */
  | "ownId"
  /** The membership knows another data directory under this id. */
  | "wrongIncarnation"
  /** It keeps its vote for another time than this node: no lease could rest on both. */
  | "otherLease"
  /** It is not a member, or not any more. */
  | "notMember"
  /** Its certificate is not that of the node that it speaks for. Said over TLS alone: older releases do not know it. */
  | "wrongCertificate"
  /** As many connections as this node takes. */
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
  /** A sentence for both logs. */
  readonly detail: string;
}

export type HelloAnswer =
  | { readonly accepted: true; readonly nodeId: NodeId; readonly incarnation: string; readonly levelMax: number }
  /** Of a node that speaks this version at the most. */
  | ({ readonly accepted: false; readonly version: unknown } & Refusal);

/** What decides about a hello. */
export interface Doorkeeper {
  readonly nodeId: NodeId;
  readonly clusterId: string;
  readonly voteHoldMs: number;
  readonly levelMax: number;
  /** What a node has to read to be a member now. */
  clusterLevel(): number;
  /** Of that node's data directory; empty or undefined: any. */
  expectedIncarnation(nodeId: NodeId): string | undefined;
  /**
   * May that node have another data directory than this one knows of? Its hello is then welcome with any: a node that
   * was away must hear a leader of whose coming it has not heard yet.
   */
  mayBeReplaced(nodeId: NodeId): boolean;
  /** Where another process speaks for the same data directory; undefined when none does. */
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

/** In the version of the hello, so that its sender understands it. */
export function encodeHelloAnswer(
  answer: Extract<HelloAnswer, { accepted: true }> | ({ readonly accepted: false } & Refusal),
  version: HelloVersion = protocolVersion,
): Uint8Array {
  if (!answer.accepted) return encodeFrame([magic, version, false, answer.code, printable(answer.detail)]);
  const level = version === 2 ? [] : [answer.levelMax];
  return encodeFrame([magic, version, true, answer.nodeId, answer.incarnation, ...level]);
}

const helloCodecLimits = { depthMax: 2, itemsMax: 32, textBytesMax: 1024 };

/** Reads a hello, or says why it is none of ours; only then its other fields are looked at. */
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

/** Reads the answer to a hello. An answer that is none reads as a refusal. */
export function parseHelloAnswer(frame: Uint8Array): HelloAnswer {
  const answer = orWrongProtocol((): HelloAnswer | Refusal => {
    const fields = listOf(decodeUntrusted(frame, helloCodecLimits), "answer");
    const version = versionOf(fields);
    // A refusal has the same form in every version.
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

/** Why a hello is refused; undefined when it is welcome. */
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

/** Can the node read what the others write? */
export function levelRefusal(nodeId: NodeId, levelMax: number, level: number): Refusal | undefined {
  if (levelMax >= level) return undefined;
  const detail =
    `${nodeId} reads formats up to level ${levelMax}, and the cluster writes those of level ${level}: ` +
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

/** A leader's lease is as long as the shortest word that it rests on, so all give the same. */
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

/** Is the data directory of `nodeId` the expected one? Asked of both ends of a connection, and again while it stands. */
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

/** Undefined: none that this node speaks. */
function versionOf([word, version]: readonly unknown[]): HelloVersion | undefined {
  return word === magic && (version === 2 || version === 3) ? version : undefined;
}

function otherProtocol(fields: readonly unknown[]): Refusal {
  if (fields[0] !== magic) return { code: "wrongProtocol", detail: "it does not speak Balsa's peer protocol" };
  const version = Number.isSafeInteger(fields[1]) ? String(fields[1]) : "none that is known";
  return {
    code: "wrongProtocol",
    detail: `its version of the peer protocol is ${version}, here it is ${protocolVersion}`,
  };
}

function orWrongProtocol<T>(parse: () => T): T | Refusal {
  try {
    return parse();
  } catch (error) {
    if (error instanceof CodecError) return { code: "wrongProtocol", detail: `it begins wrongly: ${error.message}` };
    throw error;
  }
}

function textOf(value: unknown, pattern: RegExp, name: string): string {
  if (typeof value === "string" && pattern.test(value)) return value;
  throw new CodecError(`${name} is not what it should be`, 0);
}

function printable(detail: string): string {
  return detail.replace(/[^\x20-\x7e]/g, "?").slice(0, 512);
}
