/**
 * @module
 * Whether a member is reached by `http://` or `https://`. Members are known by `host:port` alone, and while a cluster
 * changes to TLS node by node they differ, so the member's own port is asked.
 */

import { type RequestOptions, request as requestPlain } from "node:http";
import { request as requestSecure } from "node:https";
import type { Socket } from "node:net";
import { TLSSocket } from "node:tls";
import { parseDialledAddress } from "../../../base/address/address.ts";

export type Scheme = "http" | "https";

/** A member that was restarted may take another scheme than before. */
const knownMsMax = 10_000;
const askMsMax = 500;
/** What OpenSSL says of it. */
const notTls = /wrong version number|packet length too long|record layer failure/;
/** More than the members of any cluster. */
const addressesMax = 100;

interface Known {
  readonly atMs: number;
  readonly scheme: Promise<Scheme>;
}

export class Schemes {
  readonly #known = new Map<string, Known>();

  /** The one that the client of `socket` uses if the member takes it or does not answer, otherwise the other one. */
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

/** Whether somebody answers there, and not in this scheme. Never rejects. */
function isRefused(scheme: Scheme, address: string): Promise<boolean> {
  const to = parseDialledAddress(address);
  if (to === null) return Promise.resolve(false);
  return new Promise((resolve) => {
    // Nothing secret is sent, so whose certificate it is does not matter.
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
    // A port without TLS answers a handshake in words, which are no TLS.
    request.on("error", (error: NodeJS.ErrnoException) => resolve(notTls.test(error.message)));
    request.end();
  });
}
