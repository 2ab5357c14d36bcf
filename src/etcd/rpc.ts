/**
 * @module
 * What a handler sees of a call. It is the same for gRPC and for the JSON gateway.
 *
 * Once a call has ended, for any reason, `respond`, `send`, `end` and `fail` do nothing. The callbacks may throw like a
 * handler.
 */

import type { Call } from "../server/service/auth/access.ts";
import type { ServiceRequest } from "../server/service/request.ts";
import type { EtcdError } from "./errors.ts";

export interface RpcBase extends ServiceRequest {
  /** The encoded size of the last request message, as protobuf. */
  readonly requestBytes: number;
  /** Called once when the call has ended: by the handler, the client, its deadline, or the node's shutdown. */
  onClosed: (() => void) | undefined;
  /** More fields for the audit log. Setting it makes the log record the call when it ends. */
  audit: Readonly<Record<string, string | number>> | undefined;
  /** Ends the call with an EtcdError or a BalsaError. Any other error is a failure of this node, and stops it. */
  fail(error: unknown): void;
  /**
   * Authenticates one of several operations of this call. It has its own ticket, and its timeout counts from now. Its errors,
   * including those that `onCall` throws, go to `onError`, which by default ends the call. Once the call has ended, its
   * errors are dropped. `authorization` replaces the call's own.
   */
  operation(onCall: (call: Call) => void, onError?: (error: EtcdError) => void, authorization?: string): void;
}

/** A call with one response. */
export interface Rpc<Response> extends RpcBase {
  respond(response: Response): void;
  /** For a large response: encodes it over several event-loop iterations. Its lists of keys may be iterables. */
  respondInSteps(response: Response): void;
  /**
   * A read calls this as its result grows. If it returns false, the handler must drop its work without ending the call:
   * it is called again when the memory is free.
   */
  reserve(bytes: number): boolean;
}

/** A call with many responses. It ends when its credentials become invalid. */
export interface RpcStream<Request, Response> extends RpcBase {
  /** Encodes the response at once. Returns false if the sender should wait for `onDrained`. */
  send(response: Response): boolean;
  /** The bytes that were sent, and that the client's flow control has not accepted yet. */
  readonly backlog: number;
  /** Called when the backlog has become empty. */
  onDrained: (() => void) | undefined;
  /** Not called while the stream is paused, or while its backlog is large. */
  onMessage: ((request: Request) => void) | undefined;
  /** The client sends no more messages. The stream stays open until `end`. */
  onRequestEnd: (() => void) | undefined;
  pause(): void;
  resume(): void;
  /** Ends the stream successfully, after its backlog. */
  end(): void;
}

/** A GET request outside the gateway, such as `/health`. */
export interface PlainGet extends RpcBase {
  /** A string is sent as plain text, and an object as JSON. */
  respond(status: number, body: string | object): void;
}
