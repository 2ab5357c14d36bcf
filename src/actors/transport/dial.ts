/**
 * @module
 * Connects to a peer and completes the handshake.
 */

import type { Socket } from "node:net";
import type { TLSSocket } from "node:tls";
import { type Address, formatAddress } from "../../base/address/address.ts";
import type { LinkContext } from "./link-context.ts";
import { type Opened, openConnection } from "./open-connection.ts";
import type { Way } from "./peer-tls.ts";
import { FrameReader } from "./wire/frame.ts";
import {
  encodeHello,
  encodeHelloAnswer,
  type Hello,
  type HelloVersion,
  incarnationRefusal,
  levelRefusal,
  oldestVersion,
  parseHelloAnswer,
  protocolVersion,
  type Refusal,
  unsaidLevel,
} from "./wire/handshake.ts";
import { orProtocolError, PeerProtocolError } from "./wire/protocol-error.ts";

export type DialOutcome =
  /** The caller owns the socket. The other fields describe the peer. */
  | { readonly kind: "accepted"; readonly socket: Socket; readonly incarnation: string; readonly levelMax: number }
  /** Rejected by the peer, or by this node because the peer is not the expected one. */
  | {
      readonly kind: "rejected";
      readonly refusal: Refusal;
      /** The peer's protocol version, if it rejects this node's. */
      readonly version?: unknown;
    }
  | { readonly kind: "failed"; readonly reason: string };

type DialContext = Pick<LinkContext, "limits" | "localNode" | "expectedIncarnation" | "counters" | "tls">;

/** One attempt to connect and complete the handshake. */
interface Attempt {
  readonly address: Address;
  readonly hello: Hello;
  readonly version: HelloVersion;
  readonly signal: AbortSignal;
}

/**
 * Dials a peer and completes the handshake. Tries TLS first, if this node has it. Falls back to plain TCP only if the
 * peer has no TLS and this node allows that. Retries with the older protocol version for a node of an older release.
 *
 * Always settles, within the timeout of each step. Any socket that is not returned is destroyed. An abort resolves it
 * as failed.
 */
export async function dial(
  address: Address,
  hello: Hello,
  context: DialContext,
  signal: AbortSignal,
): Promise<DialOutcome> {
  const attempt: Attempt = { address, hello, version: protocolVersion, signal };
  const { ways } = context.tls;
  const overTls = ways.includes("tls") ? await dialOnce("tls", attempt, context) : null;
  if (overTls !== null && (overTls.kind !== "notTls" || !ways.includes("plain"))) return settled(overTls, hello);
  const outcome = settled(await dialOnce("plain", attempt, context), hello);
  if (outcome.kind !== "rejected" || outcome.version !== oldestVersion) return outcome;
  const refusal = levelRefusal(hello.to, unsaidLevel, context.keeper.clusterLevel());
  if (refusal !== undefined) return { kind: "rejected", refusal };
  return settled(await dialOnce("plain", { ...attempt, version: oldestVersion }, context), hello);
}

type NotTls = Extract<Opened, { kind: "notTls" }>;

/** Converts `notTls` to a final outcome, when no other protocol is left to try. */
function settled(outcome: DialOutcome | NotTls, { from, to }: Hello): DialOutcome {
  if (outcome.kind !== "notTls") return outcome;
  if (!outcome.isPlain) return { kind: "failed", reason: outcome.reason };
  const detail = `${to} does not accept TLS, and ${from} requires it: start ${to} with --peer-tls both or required`;
  return { kind: "rejected", refusal: { code: "wrongProtocol", detail } };
}

async function dialOnce(way: Way, attempt: Attempt, context: DialContext): Promise<DialOutcome | NotTls> {
  const { address, hello, signal } = attempt;
  const { limits, counters, tls } = context;
  counters.dials += 1;
  const begin = way === "tls" ? (socket: Socket): TLSSocket => tls.begin(socket) : null;
  const opened = await openConnection(address, begin, limits, signal);
  if (opened.kind !== "open") return opened;
  const { socket, secure } = opened;
  const refusal = secure === null ? undefined : tls.refusalOf(hello.to, secure);
  if (refusal === undefined) return await sayHello(socket, attempt, context);
  socket.end(encodeHelloAnswer({ accepted: false, ...refusal }));
  socket.destroySoon();
  return { kind: "rejected", refusal };
}

function sayHello(
  socket: Socket,
  { address, hello, version, signal }: Attempt,
  context: DialContext,
): Promise<DialOutcome> {
  const { limits } = context;
  return new Promise((resolve) => {
    const reader = new FrameReader(limits.helloBytesMax);
    let lastError = "it closed the connection without a response";
    const timer = setTimeout(
      () => fail(`no response to the handshake from ${formatAddress(address)} in time`),
      limits.helloTimeoutMs,
    );

    const settle = (outcome: DialOutcome): void => {
      clearTimeout(timer);
      signal.removeEventListener("abort", onAbort);
      socket.off("data", onData).off("close", onClose).off("error", onError);
      if (outcome.kind !== "accepted") socket.destroy();
      resolve(outcome);
    };
    const fail = (reason: string): void => settle({ kind: "failed", reason });
    const onAbort = (): void => fail("aborted");
    const onError = (error: Error): void => {
      lastError = error.message;
    };
    const onClose = (): void => fail(lastError);
    const onData = (chunk: Buffer): void => {
      const frames = orProtocolError("frameMalformed", () => reader.push(chunk));
      if (frames instanceof PeerProtocolError) {
        settle({ kind: "rejected", refusal: { code: "wrongProtocol", detail: frames.message } });
        return;
      }
      const first = frames[0];
      if (first !== undefined) settle(judge(first, hello, socket, context));
    };

    socket.on("error", onError).on("close", onClose).on("data", onData);
    socket.write(encodeHello(hello, version));
    signal.addEventListener("abort", onAbort);
    if (signal.aborted) onAbort();
  });
}

function judge(frame: Uint8Array, hello: Hello, socket: Socket, context: DialContext): DialOutcome {
  const answer = parseHelloAnswer(frame);
  if (!answer.accepted) {
    const { code, detail, version } = answer;
    return { kind: "rejected", refusal: { code, detail }, ...(code === "wrongProtocol" ? { version } : null) };
  }
  if (answer.nodeId !== hello.to) {
    const detail = `${answer.nodeId} responds at the address of ${hello.to}`;
    return { kind: "rejected", refusal: { code: "wrongNode", detail } };
  }
  const { nodeId, incarnation, levelMax } = answer;
  const refusal =
    levelRefusal(nodeId, levelMax, context.keeper.clusterLevel()) ??
    incarnationRefusal(nodeId, incarnation, context.expectedIncarnation(nodeId));
  return refusal === undefined ? { kind: "accepted", socket, incarnation, levelMax } : { kind: "rejected", refusal };
}
