/**
 * @module
 * Detects whether a member uses `http://` or `https://`. The configuration has only `host:port`, and members differ
 * while a cluster migrates to TLS, so the member's port is probed.
 */

import { type RequestOptions, request as requestPlain } from "node:http";
import { request as requestSecure } from "node:https";
import type { Socket } from "node:net";
import { TLSSocket } from "node:tls";
import { parseDialledAddress } from "../../../base/address/address.ts";

export type Scheme = "http" | "https";

/** How long a result is cached: a restarted member may use another scheme. */
const knownMsMax = 10_000;
const askMsMax = 500;
/** OpenSSL's errors for a peer that does not use TLS. */
const notTls = /wrong version number|packet length too long|record layer failure/;
/** More than the members of any cluster. */
const addressesMax = 100;

interface Known {
  readonly atMs: number;
  readonly scheme: Promise<Scheme>;
}

export class Schemes {
  readonly #known = new Map<string, Known>();

  /**
   * Resolves with the client's own scheme if the member accepts it or does not respond, and otherwise with the other
   * one.
   */
  for(address: string, socket: Socket): Promise<Scheme> {
    const wanted: Scheme = socket instanceof TLSSocket ? "https" : "http";
    const nowMs = performance.now();
    const known = this.#known.get(`${wanted} ${address}`);
    if (known !== undefined && nowMs - known.atMs < knownMsMax) return known.scheme;
    if (this.#known.size >= addressesMax) this.#known.clear();
    const scheme = isRefused(wanted, address).then((refused) => (refused ? otherOf(wanted) : wanted));
    this.#known.set(`${wanted} ${address}`, { atMs: nowMs, scheme });
    return scheme;
  }
}

function otherOf(scheme: Scheme): Scheme {
  return scheme === "http" ? "https" : "http";
}

/** Whether a server responds at that address, but does not accept this scheme. The promise never rejects. */
function isRefused(scheme: Scheme, address: string): Promise<boolean> {
  const to = parseDialledAddress(address);
  if (to === null) return Promise.resolve(false);
  return new Promise((resolve) => {
    // Nothing secret is sent, so the certificate need not be verified.
    const options: RequestOptions & { readonly rejectUnauthorized: boolean } = {
      ...to,
      path: "/livez",
      agent: false,
      signal: AbortSignal.timeout(askMsMax),
      rejectUnauthorized: false,
    };
    const request = (scheme === "http" ? requestPlain : requestSecure)(options, (answer) => {
      answer.resume();
      // 503 is the response of a node with a hung actor: it does accept this scheme.
      resolve(scheme === "http" && answer.statusCode !== 200 && answer.statusCode !== 503);
    });
    // A port without TLS responds to a handshake in plain text.
    request.on("error", (error: NodeJS.ErrnoException) => resolve(notTls.test(error.message)));
    request.end();
  });
}
