/**
 * @module
 * One call, from its headers to its final status: it passes request messages to the handler, writes the responses, and
 * applies flow control and timeouts in both directions.
 */

import type { IncomingHttpHeaders } from "node:http";
import type { Call } from "../../server/service/auth/access.ts";
import type { AuditWriter } from "../../server/service/auth/audit-writer.ts";
import type { Service } from "../../server/service/service.ts";
import { auditCall, auditIfDenied } from "../auth/audit.ts";
import { EtcdError, etcdError, type GrpcCode } from "../errors.ts";
import type { Rpc, RpcStream } from "../rpc.ts";
import { type MessageLayout, messageLayoutOf, type ProtobufFields } from "../schema/layout.ts";
import { decodeMessage } from "../schema/protobuf.ts";
import type { TransportLimits } from "./limits.ts";
import type { OpenCall, OpenCalls } from "./open-calls.ts";
import { deadlineExceeded, EtcdOperation, EtcdRequest } from "./operation.ts";
import type { ResponsePacer } from "./pacer.ts";
import { Shares } from "./shares.ts";
import type { Wire } from "./wire.ts";

/** Receives the metrics of calls that have ended. */
export interface CallRecorder {
  count(method: string, code: GrpcCode): void;
  record(method: string, milliseconds: number): void;
}

/** What all calls of a port share. */
export interface Port {
  readonly service: Service;
  readonly limits: TransportLimits;
  readonly calls: OpenCalls;
  readonly audit: AuditWriter;
  readonly meter: CallRecorder;
  readonly pacer: ResponsePacer;
}

/** The name and the messages of a method. */
export interface Signature {
  readonly name: string;
  readonly request: MessageLayout;
  readonly response: MessageLayout;
  readonly hasManyRequests: boolean;
  readonly hasManyResponses: boolean;
}

/** What a request does to keys. A read can be repeated. */
export type KeyAccess = "read" | "write" | "other";

/** For pages, and calls that are rejected before their method is known. */
const noMessages: Signature = {
  name: "other",
  request: messageLayoutOf("Empty"),
  response: messageLayoutOf("Empty"),
  hasManyRequests: false,
  hasManyResponses: false,
};

/** A call that takes no messages stops reading once it holds this much. */
const readAheadBytes = 16 * 1024;
/** What Node.js may hold for an input that is paused: HTTP/2's window, and the stream's own buffer. */
const pausedInputBytes = 128 * 1024;
/** A stream handles this many messages in one event-loop iteration. */
const messagesPerTurn = 256;
/** How long a client may go on sending after it has received the final status. */
const restOfRequestMs = 5_000;

export class EtcdCall extends EtcdRequest implements Rpc<object>, RpcStream<ProtobufFields, object>, OpenCall {
  readonly wire: Wire;
  readonly path: string;
  /** Read at once: a closed socket no longer has its address. */
  readonly from: string;
  signature: Signature = noMessages;
  /** The metadata `hasleader`. */
  needsLeader = false;
  isOpen = true;
  requestBytes = 0;
  backlog = 0;
  audit: Readonly<Record<string, string | number>> | undefined = undefined;
  onClosed: (() => void) | undefined = undefined;
  onDrained: (() => void) | undefined = undefined;
  onMessage: ((request: ProtobufFields) => void) | undefined = undefined;
  onRequestEnd: (() => void) | undefined = undefined;
  /** Ends `abortOnRevocation`. */
  stopWatchingCredentials: (() => void) | undefined = undefined;
  readonly #port: Port;
  readonly #shares: Shares;
  /** Calls the handler of a read again. */
  #repeat: (() => void) | undefined;
  /** When the client last took a part of a large final response. */
  #progressAtMs = 0;
  #hasBegun = false;
  #isPaused = false;
  #isReading = false;
  #isInputPaused = false;
  #hasInputEnded = false;
  #expectsMessages = true;
  #heldBytes = 0;
  /** When the message that is being received began, or when the call ended. */
  #waitingSinceMs: number | undefined;

  constructor(port: Port, wire: Wire) {
    super(port.service, wire.socket, authorizationOf(wire.headers));
    this.wire = wire;
    this.path = wire.path;
    this.from = wire.socket.remoteAddress ?? "";
    this.#port = port;
    this.#shares = new Shares(port);
    port.calls.all.add(this);
    wire.onClose(() => this.#release());
    wire.input.on("data", (chunk: Buffer) => {
      if (!this.#expectsMessages) return;
      wire.splitter.push(chunk);
      this.#read();
    });
    wire.input.on("end", () => {
      this.#hasInputEnded = true;
      this.#read();
    });
  }

  /** Starts to pass on messages. */
  begin(): void {
    this.#hasBegun = true;
    this.#read();
  }

  operation(onCall: (call: Call) => void, onError?: (error: EtcdError) => void, authorization?: string): void {
    const onFailed = (error: EtcdError): void => {
      if (onError === undefined) return this.onError(error);
      onError(error);
      // An error that ended the call is logged already.
      if (this.isOpen) auditIfDenied(this.#port.audit, this, error);
    };
    new EtcdOperation(this.service, this, authorization ?? this.authorization, onFailed).authenticate(onCall);
  }

  /** Calls the handler of a single request. A write first waits for those ahead of it. */
  schedule(effect: KeyAccess, handle: () => void): void {
    const start = (): void => {
      this.queuedMs = this.service.clock.monotonic() - this.startedAtMs;
      this.#controlInput();
      if (this.isOpen) this.#notify(handle);
    };
    if (effect === "read") this.#repeat = start;
    if (effect === "write") this.#shares.write(this.requestBytes, start);
    else start();
  }

  reserve(bytes: number): boolean {
    if (this.#repeat === undefined || this.#shares.reserveResponse(bytes, this.#repeat)) return this.isOpen;
    // Counts the request, which stays in memory while the call waits.
    this.#controlInput();
    return false;
  }

  respond(response: object): void {
    if (!this.isOpen) return;
    const bytes = this.wire.encode(this.signature.response, response, false);
    if (this.reserve(bytes.length)) this.endWith(bytes);
  }

  respondInSteps(response: object): void {
    const steps = this.wire.encodeInSteps(this.signature.response, response);
    const advance = (): void => {
      if (!this.isOpen) return;
      const step = steps.next();
      if (step.done === true) this.#endWithPieces(step.value);
      else this.service.clock.defer(() => this.#notify(advance));
    };
    advance();
  }

  send(response: object): boolean {
    if (!this.isOpen) return false;
    const bytes = this.wire.encode(this.signature.response, response, true);
    this.wire.write(bytes, () => this.#onSent(bytes.length));
    this.#addUnsent(bytes.length);
    return this.isOpen && this.backlog <= this.#port.limits.backlogBytesMax;
  }

  end(): void {
    this.endWith(undefined);
  }

  /** Ends the call successfully, after these last bytes. */
  endWith(last: Buffer | undefined): void {
    if (!this.isOpen) return;
    if (last !== undefined && last.length > burstBytes) return this.#endWithPieces([last]);
    this.#port.pacer.run(() => this.wire.end(last));
    this.#finish(undefined, last?.length);
  }

  #endWithPieces(pieces: Buffer[]): void {
    const bytes = pieces.reduce((sum, { length }) => sum + length, 0);
    this.wire.setLength(bytes);
    writePieces(this.wire, pieces, () => {
      this.#progressAtMs = this.service.clock.monotonic();
    });
    this.#finish(undefined, bytes);
  }

  protected onError(error: EtcdError): void {
    if (!this.isOpen) return;
    this.wire.fail(error, this.signature.hasManyResponses);
    this.#finish(error);
  }

  pause(): void {
    this.#isPaused = true;
  }

  resume(): void {
    this.#isPaused = false;
    this.#read();
  }

  reset(): void {
    this.wire.reset();
    this.#release();
  }

  onStopping(): void {
    if (this.signature.hasManyResponses) this.onError(etcdError("stopped", "SHUTTING_DOWN"));
  }

  sweep(nowMs: number, leaderlessMs: number): void {
    const { limits } = this.#port;
    const waitedMs = nowMs - (this.#waitingSinceMs ?? nowMs);
    // A response that is pipelined behind another has no `close` event.
    if (this.connection.destroyed) this.#release();
    else if (!this.isOpen) {
      if (waitedMs >= (this.backlog > 0 ? limits.lingerMs : restOfRequestMs) || this.#blocksReads(nowMs)) this.reset();
    } else if (nowMs >= this.deadlineMs) this.onError(deadlineExceeded());
    else if (this.#shares.awaited !== undefined) this.#sweepQueued(nowMs, leaderlessMs);
    else if (waitedMs >= limits.messageTimeoutMs)
      this.onError(new EtcdError("deadlineExceeded", "balsa: the request took too long to arrive", "REQUEST_TIMEOUT"));
    else if (this.needsLeader && this.signature.hasManyResponses && leaderlessMs >= limits.leaderlessMsMax)
      this.onError(etcdError("noLeader", "NO_LEADER"));
  }

  /** A call that waits has changed nothing. */
  #sweepQueued(nowMs: number, leaderlessMs: number): void {
    const { limits, calls } = this.#port;
    const { awaited, awaitedSinceMs } = this.#shares;
    const queuedMs = nowMs - awaitedSinceMs;
    if (awaited === calls.writes && Math.min(queuedMs, leaderlessMs) >= limits.leaderlessMsMax)
      this.onError(etcdError("noLeader", "NO_LEADER"));
    else if (this.deadlineMs === Number.POSITIVE_INFINITY && queuedMs >= limits.queuedMsMax)
      this.onError(etcdError("tooManyRequests", "OVERLOADED"));
  }

  /** Whether reads wait for memory that this call holds for a client that does not read. */
  #blocksReads(nowMs: number): boolean {
    const { limits, calls } = this.#port;
    return calls.responses.hasWaiters && this.#shares.holdsResponse && nowMs - this.#progressAtMs >= limits.stallMsMax;
  }

  get #takesMessages(): boolean {
    return (
      this.#hasBegun && this.#expectsMessages && !this.#isPaused && this.backlog <= this.#port.limits.backlogBytesMax
    );
  }

  /** Passes on the complete messages, as far as the handler and the client keep up. */
  #read(): void {
    if (this.#isReading || !this.#expectsMessages) return;
    this.#isReading = true;
    let count = 0;
    try {
      while (count < messagesPerTurn && this.#takesMessages && this.#readMessage()) count++;
    } catch (error) {
      this.fail(error);
    }
    this.#isReading = count === messagesPerTurn;
    if (this.#isReading)
      this.service.clock.defer(() => {
        this.#isReading = false;
        this.#read();
      });
    this.#controlInput();
  }

  /** Returns false if there is no complete message. */
  #readMessage(): boolean {
    const { wire, signature } = this;
    let message = wire.splitter.next();
    if (message === undefined) {
      if (!this.#hasInputEnded) return false;
      if (wire.splitter.size === 0 && signature.hasManyRequests) {
        this.#expectsMessages = false;
        this.onRequestEnd?.();
        return false;
      }
      if (wire.splitter.size === 0) message = wire.emptyRequest;
      if (message === undefined)
        throw new EtcdError("invalidArgument", "balsa: the request ends before its message does");
    }
    this.#waitingSinceMs = undefined;
    this.#expectsMessages = signature.hasManyRequests;
    const bytes = wire.toProtobuf(signature.request, message);
    this.requestBytes = bytes.length;
    this.onMessage?.(decodeMessage(signature.request, bytes));
    return true;
  }

  /** Pauses or resumes the input, and counts what it holds. */
  #controlInput(): void {
    const { input, splitter } = this.wire;
    if (!this.#expectsMessages && splitter.size > 0) splitter.clear();
    const isLarge = splitter.size >= readAheadBytes;
    let isWaitingForClient = this.#takesMessages && !this.#isReading;
    if (isWaitingForClient && isLarge) isWaitingForClient = this.#shares.mayUpload(() => this.#read());
    else this.#shares.endUpload();
    const mustPause = !isWaitingForClient && isLarge;
    if (mustPause !== this.#isInputPaused) {
      this.#isInputPaused = mustPause;
      if (mustPause) input.pause();
      else input.resume();
    }
    if (this.isOpen) {
      const isIncomplete = isWaitingForClient && (splitter.size > 0 || !this.signature.hasManyRequests);
      this.#waitingSinceMs = isIncomplete ? (this.#waitingSinceMs ?? this.service.clock.monotonic()) : undefined;
    }
    const queuedBytes = this.#shares.awaited === undefined ? 0 : this.requestBytes;
    const change = splitter.size + queuedBytes + (mustPause ? pausedInputBytes : 0) - this.#heldBytes;
    this.#heldBytes += change;
    if (!this.#port.calls.addReceived(change)) this.onError(etcdError("tooManyRequests", "OVERLOADED"));
  }

  #addUnsent(bytes: number): void {
    if (!this.#port.calls.all.has(this)) return;
    this.backlog += bytes;
    if (!this.#shares.holdsResponse) this.#port.calls.addUnsent(this, bytes);
  }

  #onSent(bytes: number): void {
    this.#addUnsent(-bytes);
    if (this.backlog > 0 || !this.isOpen) return;
    // Requests come first, so that a busy watch can still be cancelled.
    this.#read();
    if (this.isOpen) this.#notify(this.onDrained);
  }

  /** Every call ends here once. `error` is undefined if it succeeded. `lastBytes` are still to be sent. */
  #finish(error: EtcdError | undefined, lastBytes = 0): void {
    this.isOpen = false;
    const { audit, meter } = this.#port;
    const { name, hasManyResponses } = this.signature;
    const nowMs = this.service.clock.monotonic();
    auditCall(audit, this, error);
    meter.count(name, error?.status ?? "ok");
    if (!hasManyResponses) meter.record(name, nowMs - this.startedAtMs);
    this.#expectsMessages = false;
    this.#waitingSinceMs = nowMs;
    this.#progressAtMs = nowMs;
    this.#repeat = undefined;
    this.service.cancel(this);
    this.#shares.end(lastBytes);
    this.#controlInput();
    this.stopWatchingCredentials?.();
    this.#notify(this.onClosed);
    if (lastBytes > 0) this.#addUnsent(lastBytes);
  }

  #release(): void {
    this.#addUnsent(-this.backlog);
    this.#port.calls.all.delete(this);
    if (this.isOpen) this.#finish(new EtcdError("canceled", "context canceled", "CONNECTION_LOST"));
    else this.#shares.end(0);
  }

  #notify(callback: (() => void) | undefined): void {
    try {
      callback?.();
    } catch (error) {
      this.fail(error);
    }
  }
}

/** etcd's clients send the bare token, as the metadata `token` or as `Authorization`. */
function authorizationOf(headers: IncomingHttpHeaders): string | undefined {
  const value = headers["token"] ?? headers["grpc-metadata-token"] ?? headers.authorization;
  if (typeof value !== "string" || value === "") return undefined;
  return value.includes(" ") ? value : `Bearer ${value}`;
}

/** How much is written before the previous bytes must have been sent. */
const burstBytes: number = 256 * 1024;

const ignore = (): void => undefined;

/**
 * Writes a large final response at its client's pace, which shows whether the client still reads.
 * Empties `pieces`, so that each is freed once it is sent. Ends the response after the last.
 */
function writePieces(wire: Wire, pieces: Buffer[], onProgress: () => void): void {
  pieces.reverse();
  const writeBurst = (): void => {
    onProgress();
    for (let free = burstBytes; free > 0;) {
      const piece = pieces.pop();
      if (piece === undefined || (pieces.length === 0 && piece.length <= free)) return wire.end(piece);
      if (piece.length > free) pieces.push(piece.subarray(free));
      const written = piece.subarray(0, free);
      free -= written.length;
      wire.write(written, free === 0 ? writeBurst : ignore);
    }
  };
  writeBurst();
}
