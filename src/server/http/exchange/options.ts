/**
 * @module
 * The limits and options of the HTTP server.
 */

import type { TokenMode } from "../../../actors/protocol/config.ts";
import type { GuardOptions } from "../../listener/guard.ts";

export interface HttpOptions extends GuardOptions, FixedOptions {
  readonly tokens: TokenMode;
  /** Set for the node of a single app: the directory in which the app's user finds the token. */
  readonly privateDirectory?: string | undefined;
  /** The directory with the web console's files. Undefined turns the console off. */
  readonly consoleDirectory?: string | undefined;
  /** The console of the playground that started this node. The node's own console redirects there. */
  readonly playgroundUrl?: string | undefined;
  readonly keyBytesMax: number;
  readonly valueBytesMax: number;
  /** The limit for a JSON body. */
  readonly bodyBytesMax: number;
  /** The approximate limit for one request's line and headers. */
  readonly headerBytesMax: number;
  readonly connectionsMax: number;
  /**
   * Overflow connections beyond `connectionsMax`. Each may send one request, which is rejected unless it reads the
   * node's status.
   */
  readonly refusedConnectionsMax: number;
  /** Requests that take at least this long are logged; 0 logs none. */
  readonly slowRequestMs: number;
  /** The step in which cluster time advances. Default 1. */
  readonly tickMs?: number;
}

/** The options that have a default. */
interface FixedOptions extends Pick<GuardOptions, "tls"> {
  /** The CA certificates of other nodes (PEM), which may present client certificates too. */
  readonly peerCas: string;
  /** The limit for the bodies of all pending requests together. */
  readonly bodiesBytesMax: number;
  /** The limit for all pages that are being built or are not fully sent. A single page may exceed it. */
  readonly pagesBytesMax: number;
  /** Maximum requests of one connection that wait behind the current one. */
  readonly pipelinedMax: number;
  /** On a port with TLS: the timeout for the first byte and the handshake together. */
  readonly handshakeTimeoutMs: number;
  readonly headersTimeoutMs: number;
  /** The timeout for receiving a complete request. */
  readonly requestTimeoutMs: number;
  readonly connectionsCheckingIntervalMs: number;
  readonly keepAliveTimeoutMs: number;
  /** A connection without traffic for this long is closed. Longer than any request may take. */
  readonly silenceTimeoutMs: number;
}

export const httpDefaults: FixedOptions = {
  tls: { mode: "off" },
  peerCas: "",
  bodiesBytesMax: 16 * 1024 * 1024,
  pagesBytesMax: 256 * 1024 * 1024,
  pipelinedMax: 16,
  handshakeTimeoutMs: 10_000,
  headersTimeoutMs: 10_000,
  requestTimeoutMs: 30_000,
  connectionsCheckingIntervalMs: 1000,
  keepAliveTimeoutMs: 65_000,
  silenceTimeoutMs: 120_000,
};
