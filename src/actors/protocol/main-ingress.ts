/**
 * @module
 * Messages between main and ingress, which exist for the program that embeds the node: the requests of its clients, and
 * the loads of cache groups whose values come from its functions.
 *
 * Limits: a client bounds its calls in flight. There is one load at a time per requested key, so at most as many as the
 * requests that may wait in ingress.
 */

/** A request of the HTTP API. */
export interface LocalRequest {
  readonly kind: "request";
  readonly id: number;
  readonly method: string;
  readonly path: string;
  /** Names are in lower case. */
  readonly headers: Readonly<Record<string, string>>;
  readonly body: Uint8Array;
  /** Whether the client reads a response of open length while it arrives. It then gets a `head`, and sends `read`. */
  readonly isStream: boolean;
}

/** The client has read more bytes of a stream. The unread ones are the response's backlog. */
export interface StreamRead {
  readonly kind: "read";
  readonly id: number;
  readonly bytes: number;
}

/** The client no longer waits for the response. */
export interface CancelRequest {
  readonly kind: "cancel";
  readonly id: number;
}

/** The start of a stream. */
export interface ResponseHead extends Pick<LocalResponse, "id" | "status" | "headers"> {
  readonly kind: "head";
}

/** A piece of a long body. The `response` follows the last piece. */
export interface ResponsePiece {
  readonly kind: "piece";
  readonly id: number;
  readonly body: Uint8Array;
}

export interface LocalResponse {
  readonly kind: "response";
  readonly id: number;
  readonly status: number;
  /** Names and values in turn, one on each line. One string is cheaper to encode than twenty. */
  readonly headers: string;
  /** The rest of the body. */
  readonly body: Uint8Array;
}

/** The request gets no response. It may have been applied. */
export interface RequestReset {
  readonly kind: "reset";
  readonly id: number;
}

export interface LoadValue {
  readonly kind: "loadValue";
  readonly loadId: number;
  readonly group: string;
  readonly key: string;
}

export interface ValueLoaded {
  readonly kind: "valueLoaded";
  readonly loadId: number;
  /** Null: there is no such key. */
  readonly value: Uint8Array | null;
}

/** The function threw or returned an invalid value. The program's log has the reason. */
export interface ValueFailed {
  readonly kind: "valueFailed";
  readonly loadId: number;
}

export type RequestMessage = LocalRequest | StreamRead | CancelRequest;
export type ResponseMessage = ResponseHead | ResponsePiece | LocalResponse | RequestReset;
export type LoadResult = ValueLoaded | ValueFailed;

export type MainToIngress = RequestMessage | LoadResult;
export type IngressToMain = ResponseMessage | LoadValue;

/** The largest body in one message, and about the largest frame: an encoder keeps a buffer for the largest that it saw. */
export const localBodyBytesMax: number = 256 * 1024;
