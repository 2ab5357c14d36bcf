/**
 * @module
 * Generates malformed requests and frames from a seed, and sends each to a node on its own connection.
 */

import { connect, type Socket } from "node:net";
import { parseFrame } from "../../../src/actors/transport/incoming-link.ts";
import { encodeFrame, PeerFrameReader } from "../../../src/actors/transport/wire/frame.ts";
import {
  encodeHandshake,
  type Handshake,
  parseHandshakeResponse,
} from "../../../src/actors/transport/wire/handshake.ts";
import { defaultLinkLimits } from "../../../src/actors/transport/wire/limits.ts";
import { peerMessageToWire } from "../../../src/actors/transport/wire/message-parser.ts";
import { orProtocolError, PeerProtocolError } from "../../../src/actors/transport/wire/protocol-error.ts";
import type { Address } from "../../../src/base/address/address.ts";
import type { Message } from "../../../src/raft/message.ts";
import { inLanes } from "../../stage/concurrency.ts";
import type { Random } from "../../stage/random.ts";

/** The results of sending a batch. */
export interface SendReport {
  readonly count: number;
  /** The longest time until the node closed a connection. */
  readonly longestMs: number;
  /** Connections that were still open after 5 s. */
  readonly hanging: number;
}

const hangMs = 5_000;
const lanes = 16;

/** Applies one to four mutations: change a byte, delete or duplicate a range, or truncate. */
function mutated(bytes: Uint8Array, random: Random): Uint8Array {
  let result = [...bytes];
  for (let change = random.below(4); change >= 0 && result.length > 0; change--) {
    const at = random.below(result.length);
    const kind = random.below(4);
    if (kind === 0) result[at] = random.below(256);
    else if (kind === 1) result.splice(at, 1 + random.below(8));
    else if (kind === 2) result.splice(at, 0, ...result.slice(at, at + random.below(64)));
    else result = result.slice(0, at);
  }
  return Uint8Array.from(result);
}

const requests: readonly string[] = [
  "GET /key/a?level=stale HTTP/1.1\r\nHost: localhost\r\n\r\n",
  "PUT /key/%61 HTTP/1.1\r\nHost: localhost\r\nContent-Length: 3\r\n\r\nabc",
  "PUT /key/b HTTP/1.1\r\nHost: localhost\r\nTransfer-Encoding: chunked\r\n\r\n3\r\nabc\r\n0\r\n\r\n",
  'POST /key HTTP/1.1\r\nHost: localhost\r\nContent-Length: 9\r\n\r\n{"a":"b"}',
  'POST /join HTTP/1.1\r\nHost: localhost\r\nContent-Length: 13\r\n\r\n{"id":"x",}[]',
  'DELETE /key/a HTTP/1.1\r\nHost: localhost\r\nIf-Match: "3"\r\nBalsa-Timeout: 5s\r\n\r\n',
  "GET /nothing/here?x=%zz HTTP/1.1\r\nHost: localhost\r\nOrigin: null\r\n\r\n",
];

/** Sends each request on its own connection, which it then half-closes. */
export async function sendRequests(address: Address, count: number, random: Random): Promise<SendReport> {
  const encoded = requests.map((text) => Buffer.from(text, "latin1"));
  return await runConcurrently(count, async () => {
    const socket = connect({ ...address, allowHalfOpen: true });
    socket.end(mutated(random.pick(encoded), random));
    return await timeUntilClosed(socket);
  });
}

/** Sends each frame on its own connection after a valid handshake. No frame is a valid message. */
export async function sendFrames(
  address: Address,
  as: Omit<Handshake, "from">,
  count: number,
  random: Random,
): Promise<SendReport> {
  let lane = 0;
  return await runConcurrently(count, async () => {
    const from = `stranger-${lane++ % lanes}`;
    const frame = malformedFrame(from, as.to, random);
    const socket = connect(address);
    if (!(await shakeHands(socket, { ...as, from }))) return hangMs;
    socket.end(frame);
    return await timeUntilClosed(socket);
  });
}

function malformedFrame(from: string, to: string, random: Random): Uint8Array {
  const localNode = {
    nodeId: to,
    clusterId: "",
    voteHoldMs: 0,
    expectedIncarnation: () => undefined,
    refuse: () => undefined,
  };
  for (;;) {
    const frame = encodeFrame([
      peerMessageToWire({ kind: "core", message: random.pick(messages(from, to)), entries: undefined }),
    ]);
    const body = mutated(frame.subarray(4), random);
    const readable = orProtocolError("messageMalformed", () =>
      parseFrame(body, from, { limits: defaultLinkLimits, localNode }),
    );
    if (!(readable instanceof PeerProtocolError)) continue;
    const framed = new Uint8Array(4 + body.byteLength);
    new DataView(framed.buffer).setUint32(0, random.below(8) === 0 ? random.below(2 ** 31) : body.byteLength);
    framed.set(body, 4);
    return framed;
  }
}

function messages(from: string, to: string): readonly Message[] {
  const envelope = { from, to, term: 1 };
  const entry = { kind: "command", term: 1, index: 2, time: 0, command: new Uint8Array(40) } as const;
  const append = {
    kind: "appendEntriesRequest",
    ...envelope,
    prevLogIndex: 1,
    prevLogTerm: 1,
    leaderCommit: 1,
  } as const;
  return [
    { ...append, entries: [entry, { ...entry, index: 3 }] },
    { kind: "heartbeatRequest", ...envelope, leaderCommit: 1, readRound: 0 },
    { kind: "preVoteRequest", committed: { index: 1, term: 1 }, ...envelope, lastLogIndex: 1, lastLogTerm: 1 },
    {
      kind: "forwardedProposal",
      ...envelope,
      proposalId: 1,
      proposal: { kind: "commands", commands: [new Uint8Array(9)] },
    },
    { kind: "readIndexRequest", ...envelope, readId: 1 },
  ];
}

async function shakeHands(socket: Socket, hello: Handshake): Promise<boolean> {
  return await new Promise((resolve) => {
    const reader = new PeerFrameReader(4096);
    const onData = (chunk: Buffer): void => {
      const [response] = reader.push(chunk);
      if (response === undefined) return;
      socket.off("data", onData);
      resolve(parseHandshakeResponse(response).accepted);
    };
    socket
      .on("data", onData)
      .on("error", () => resolve(false))
      .on("close", () => resolve(false));
    socket.write(encodeHandshake(hello));
  });
}

/** Milliseconds until the other side has closed. */
async function timeUntilClosed(socket: Socket): Promise<number> {
  const startedAt = performance.now();
  return await new Promise((resolve) => {
    const timer = setTimeout(() => socket.destroy(), hangMs);
    socket.on("error", () => undefined).on("end", () => socket.destroy());
    socket.once("close", () => {
      clearTimeout(timer);
      resolve(performance.now() - startedAt);
    });
    socket.resume();
  });
}

async function runConcurrently(count: number, send: () => Promise<number>): Promise<SendReport> {
  let [longestMs, hanging] = [0, 0];
  await inLanes(lanes, count, async () => {
    const tookMs = await send();
    longestMs = Math.max(longestMs, tookMs);
    if (tookMs >= hangMs) hanging += 1;
  });
  return { count, longestMs, hanging };
}
