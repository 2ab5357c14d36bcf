/**
 * @module
 * A connection to a peer, up to its answer to the hello.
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
  /** The rest is the peer's. */
  | { readonly kind: "accepted"; readonly socket: Socket; readonly incarnation: string; readonly levelMax: number }
  /** By the peer, or by this node because it met another one than it wanted. */
  | {
      readonly kind: "refused";
      readonly refusal: Refusal;
      /** Of a peer that refuses this node's. */
      readonly version?: unknown;
    }
  | { readonly kind: "failed"; readonly reason: string };

type DialContext = Pick<LinkContext, "limits" | "keeper" | "expectedIncarnation" | "counters" | "tls">;

/** One attempt: a connection and a hello. */
interface Attempt {
  readonly address: Address;
  readonly hello: Hello;
  readonly version: HelloVersion;
  readonly signal: AbortSignal;
}

/**
 * Dials and says hello: over TLS first, where this node has it; without TLS only to a peer that does not speak it, and
 * only where this node may; to a node of an older release a second time in its own version. Always settles, within the
 * time limits of each step; a socket that is not given away is destroyed. Aborting settles it as failed.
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
  if (outcome.kind !== "refused" || outcome.version !== oldestVersion) return outcome;
  const refusal = levelRefusal(hello.to, unsaidLevel, context.keeper.clusterLevel());
  if (refusal !== undefined) return { kind: "refused", refusal };
  return settled(await dialOnce("plain", { ...attempt, version: oldestVersion }, context), hello);
}

type NotTls = Extract<Opened, { kind: "notTls" }>;

/** There is no other way to dial. */
function settled(outcome: DialOutcome | NotTls, { from, to }: Hello): DialOutcome {
  if (outcome.kind !== "notTls") return outcome;
  if (!outcome.isPlain) return { kind: "failed", reason: outcome.reason };
  const detail = `${to} takes no TLS, and ${from} speaks nothing else: start ${to} with --peer-tls both or required`;
  return { kind: "refused", refusal: { code: "wrongProtocol", detail } };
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
  return { kind: "refused", refusal };
}

function sayHello(
  socket: Socket,
  { address, hello, version, signal }: Attempt,
  context: DialContext,
): Promise<DialOutcome> {
  const { limits } = context;
  return new Promise((resolve) => {
    const reader = new FrameReader(limits.helloBytesMax);
    let lastError = "it closed the connection without an answer";
    const timer = setTimeout(
      () => fail(`no answer to the hello from ${formatAddress(address)} in time`),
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
    const onAbort = (): void => fail("given up");
    const onError = (error: Error): void => {
      lastError = error.message;
    };
    const onClose = (): void => fail(lastError);
    const onData = (chunk: Buffer): void => {
      const frames = orProtocolError("frameMalformed", () => reader.push(chunk));
      if (frames instanceof PeerProtocolError) {
        settle({ kind: "refused", refusal: { code: "wrongProtocol", detail: frames.message } });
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
    return { kind: "refused", refusal: { code, detail }, ...(code === "wrongProtocol" ? { version } : null) };
  }
  if (answer.nodeId !== hello.to) {
    const detail = `${answer.nodeId} answers at the address of ${hello.to}`;
    return { kind: "refused", refusal: { code: "wrongNode", detail } };
  }
  const { nodeId, incarnation, levelMax } = answer;
  const refusal =
    levelRefusal(nodeId, levelMax, context.keeper.clusterLevel()) ??
    incarnationRefusal(nodeId, incarnation, context.expectedIncarnation(nodeId));
  return refusal === undefined ? { kind: "accepted", socket, incarnation, levelMax } : { kind: "refused", refusal };
}
