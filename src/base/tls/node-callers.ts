/**
 * @module
 * Identifies incoming connections from other nodes: they use TLS and present a node certificate signed by a peer CA. A
 * client CA does not count, whatever its certificates claim.
 */

import { X509Certificate } from "node:crypto";
import type { Socket } from "node:net";
import { type DetailedPeerCertificate, type PeerCertificate, TLSSocket } from "node:tls";
import { certificateOf, memberIdOf } from "./node-identity.ts";
import { readPem } from "./pem.ts";

/** The maximum number of intermediates between a node's certificate and its CA. */
const intermediatesMax = 8;

export class NodeCallers {
  #authorities: readonly X509Certificate[];
  /** Caches each connection's certificate, or null if no peer CA signed it. A connection may carry many requests. */
  #shown = new WeakMap<Socket, PeerCertificate | null>();

  /** `cas` is PEM. If it is empty, no connection counts as a node's. */
  constructor(authorities: string) {
    this.#authorities = certificatesIn(authorities);
  }

  /** Replaces the CAs, also for open connections. */
  setAuthorities(authorities: string): void {
    this.#authorities = certificatesIn(authorities);
    this.#shown = new WeakMap();
  }

  /**
   * The id of the node at the other end; undefined if it is not a node. `hosts` has the members' hosts by id, for
   * certificates without a node URI (see `memberIdOf`). The connection's TLS context must trust the peer CAs.
   */
  idOf(socket: Socket, hosts: Iterable<readonly [id: string, host: string]> = []): string | undefined {
    if (!(socket instanceof TLSSocket) || !socket.authorized) return undefined;
    let shown = this.#shown.get(socket);
    if (shown === undefined) {
      const certificate = certificateOf(socket);
      shown = certificate !== undefined && isSignedBy(certificate, this.#authorities) ? certificate : null;
      this.#shown.set(socket, shown);
    }
    return shown === null ? undefined : memberIdOf(shown, hosts);
  }
}

/** Whether one of the CAs has signed this verified certificate, directly or through intermediates. */
export function isSignedBy(certificate: DetailedPeerCertificate, authorities: readonly X509Certificate[]): boolean {
  let [entry, shown] = [certificate, new X509Certificate(certificate.raw)];
  for (let depth = 0; depth <= intermediatesMax; depth += 1) {
    const current = shown;
    if (authorities.some((authority) => current.checkIssued(authority) && current.verify(authority.publicKey)))
      return true;
    // Missing if the other end sent no further certificate.
    const issuer: DetailedPeerCertificate | undefined = entry.issuerCertificate;
    if (issuer === undefined || issuer === entry) return false;
    const next = new X509Certificate(issuer.raw);
    if (!next.ca || !current.verify(next.publicKey)) return false;
    [entry, shown] = [issuer, next];
  }
  return false;
}

export function certificatesIn(pem: string): readonly X509Certificate[] {
  return pem === "" ? [] : readPem(Buffer.from(pem)).certificates;
}
