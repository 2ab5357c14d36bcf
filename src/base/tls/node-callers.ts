/**
 * @module
 * Which connections from outside are those of nodes: they have TLS, and show a node's certificate that an authority of the
 * nodes has signed. An authority of clients does not count, whatever its certificates say.
 */

import { X509Certificate } from "node:crypto";
import type { Socket } from "node:net";
import { type DetailedPeerCertificate, type PeerCertificate, TLSSocket } from "node:tls";
import { certificateOf, memberIdOf } from "./node-identity.ts";
import { readPem } from "./pem.ts";

/** Certificates between a node's own and its authority's. */
const intermediatesMax = 8;

export class NodeCallers {
  #authorities: readonly X509Certificate[];
  /** What a connection has shown, if it counts. One may bring many requests. */
  #shown = new WeakMap<Socket, PeerCertificate | null>();

  /** `authorities`: PEM; empty: nobody is a node. */
  constructor(authorities: string) {
    this.#authorities = certificatesIn(authorities);
  }

  /** Also for connections that stand. */
  setAuthorities(authorities: string): void {
    this.#authorities = certificatesIn(authorities);
    this.#shown = new WeakMap();
  }

  /**
   * The node at the other end; undefined when it is none. `hosts`: of the members, by id, for certificates without a node's
   * URI (see `memberIdOf`). The connection must have been made with `authorities` among those that it accepts.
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

/** Whether one of the authorities has signed a certificate that was verified, or one that has signed it. */
export function isSignedBy(certificate: DetailedPeerCertificate, authorities: readonly X509Certificate[]): boolean {
  let [entry, shown] = [certificate, new X509Certificate(certificate.raw)];
  for (let depth = 0; depth <= intermediatesMax; depth += 1) {
    const current = shown;
    if (authorities.some((authority) => current.checkIssued(authority) && current.verify(authority.publicKey)))
      return true;
    // Missing when the other end has sent no more.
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
