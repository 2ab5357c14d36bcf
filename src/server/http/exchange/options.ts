/**
 * @module
 * The limits of the HTTP server, and what it answers to.
 */

import type { TokenMode } from "../../../actors/protocol/config.ts";
import type { GuardOptions } from "../guard/guard.ts";

export interface HttpOptions extends GuardOptions, FixedOptions {
  readonly tokens: TokenMode;
  readonly keyBytesMax: number;
  readonly valueBytesMax: number;
  /** Of JSON bodies. */
  readonly bodyBytesMax: number;
  /** Request line and header fields of one request, roughly. */
  readonly headerBytesMax: number;
  readonly connectionsMax: number;
  /** Connections beyond those: each may send one request, which is refused unless it asks how the node is. */
  readonly refusedConnectionsMax: number;
  /** Requests that take so long are logged; 0 logs none. */
  readonly slowRequestMs: number;
}

/** The options that have a default. */
interface FixedOptions extends Pick<GuardOptions, "tls"> {
  /** PEM: authorities of other nodes, which may show their certificates as well. */
  readonly peerAuthorities: string;
  /** Bodies of requests that are not answered yet, all connections together. */
  readonly bodiesBytesMax: number;
  /** Requests of one connection that wait behind the one being answered. */
  readonly pipelinedMax: number;
  /** Where TLS may come first: for the first byte and the handshake together. */
  readonly handshakeTimeoutMs: number;
  readonly headersTimeoutMs: number;
  /** For a request to arrive whole. */
  readonly requestTimeoutMs: number;
  readonly connectionsCheckingIntervalMs: number;
  readonly keepAliveTimeoutMs: number;
  /** A connection on which nothing moves for so long is cut. Above the longest time a request may take. */
  readonly silenceTimeoutMs: number;
}

export const httpDefaults: FixedOptions = {
  tls: { mode: "off" },
  peerAuthorities: "",
  bodiesBytesMax: 16 * 1024 * 1024,
  pipelinedMax: 16,
  handshakeTimeoutMs: 10_000,
  headersTimeoutMs: 10_000,
  requestTimeoutMs: 30_000,
  connectionsCheckingIntervalMs: 1000,
  keepAliveTimeoutMs: 65_000,
  silenceTimeoutMs: 120_000,
};
