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
import { sharedLookup } from "../../../base/dns/lookup.ts";
import { isPlainResponse } from "../../../base/errors/plain-response.ts";
import { guardRequest } from "../../../base/http/guard-request.ts";

export type Scheme = "http" | "https";

/** How long a result is cached: a restarted member may use another scheme. */
const cachedMsMax = 10_000;
const probeMsMax = 500;
/** More than the members of any cluster. */
const addressesMax = 100;

interface CachedScheme {
  readonly atMs: number;
  readonly scheme: Promise<Scheme>;
}

export class Schemes {
  readonly #cache = new Map<string, CachedScheme>();

  /**
   * Resolves with the client's own scheme if the member accepts it or does not respond, and otherwise with the other
   * one.
   */
  for(address: string, socket: Socket): Promise<Scheme> {
    const wanted: Scheme = socket instanceof TLSSocket ? "https" : "http";
    const nowMs = performance.now();
    const cached = this.#cache.get(`${wanted} ${address}`);
    if (cached !== undefined && nowMs - cached.atMs < cachedMsMax) return cached.scheme;
    if (this.#cache.size >= addressesMax) this.#cache.clear();
    const scheme = isUnsupported(wanted, address).then((unsupported) => (unsupported ? otherOf(wanted) : wanted));
    this.#cache.set(`${wanted} ${address}`, { atMs: nowMs, scheme });
    return scheme;
  }
}

function otherOf(scheme: Scheme): Scheme {
  return scheme === "http" ? "https" : "http";
}

/** Whether a server responds at that address, but does not accept this scheme. The promise never rejects. */
function isUnsupported(scheme: Scheme, address: string): Promise<boolean> {
  const to = parseDialledAddress(address);
  if (to === null) return Promise.resolve(false);
  return new Promise((resolve) => {
    // Nothing secret is sent, so the certificate need not be verified.
    const options: RequestOptions & { readonly rejectUnauthorized: boolean } = {
      ...to,
      path: "/livez",
      agent: false,
      lookup: sharedLookup(probeMsMax / 2),
      signal: AbortSignal.timeout(probeMsMax),
      rejectUnauthorized: false,
    };
    const request = (scheme === "http" ? requestPlain : requestSecure)(options, (response) => {
      response.resume();
      // 503 is the response of a node with a hung actor: it does accept this scheme.
      resolve(scheme === "http" && response.statusCode !== 200 && response.statusCode !== 503);
    });
    // A port without TLS responds to a handshake in plain text.
    guardRequest(request).on("error", (error) => resolve(isPlainResponse(error)));
    request.end();
  });
}
