/**
 * @module
 * Protocol violations by a peer, which close its connection.
 */

import { CodecError } from "../../../base/cbor/codec-error.ts";

export type ProtocolErrorCode =
  /** A length field above the cap. Nothing was allocated for it. */
  | "frameTooLarge"
  /** A length field of 0: even a frame without messages takes a byte. */
  | "frameEmpty"
  /** The frame is not valid CBOR of the expected shape. */
  | "frameMalformed"
  /** Valid CBOR, but not a message that this version knows. */
  | "messageMalformed"
  /** A message in another node's name, or for another node. */
  | "messageMisdirected"
  /** A frame at the wrong time: before the handshake response, or on a connection that only receives. */
  | "frameUnexpected";

/** Caused by bad input, not by a bug: the node logs one line, closes the connection, and continues. */
export class PeerProtocolError extends Error {
  readonly code: ProtocolErrorCode;

  constructor(code: ProtocolErrorCode, detail: string) {
    super(detail);
    this.name = "PeerProtocolError";
    this.code = code;
  }
}

/** Returns the result of `parse`, or the protocol error that it threw. Any other error is a bug, and is rethrown. */
export function orProtocolError<T>(code: ProtocolErrorCode, parse: () => T): T | PeerProtocolError {
  try {
    return parse();
  } catch (error) {
    if (error instanceof PeerProtocolError) return error;
    if (error instanceof CodecError) return new PeerProtocolError(code, error.message);
    throw error;
  }
}
