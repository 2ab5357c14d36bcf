/**
 * @module
 * Mutual TLS between nodes: which connections are encrypted, and whether a peer's certificate belongs to the node that
 * it claims to be.
 *
 * Both ends verify the certificate themselves, because Node.js would close the connection without a reason.
 *
 * With `--peer-tls both`, a node uses plain TCP only if the other end lacks TLS. TLS sessions are never resumed or
 * renegotiated. TLS handshakes share the thread of the heartbeats, so at most 32 are in flight.
 */

import { constants } from "node:crypto";
import type { Socket } from "node:net";
import { connect, createSecureContext, type SecureContext, TLSSocket, type TlsOptions } from "node:tls";
import type { Credentials } from "../../base/tls/credentials.ts";
import { certificateFaultOf, handshakeFaultOf } from "../../base/tls/fault.ts";
import type { PortTls, TlsMode } from "../../base/tls/mode.ts";
import { certificateOf, memberIdOf, nodeUriOf } from "../../base/tls/node-identity.ts";
import { SecureServer } from "../../base/tls/secure-server.ts";
import type { NodeId } from "../../raft/types.ts";
import type { ThrottledLog } from "./throttled-log.ts";
import type { HandshakeRejection } from "./wire/handshake.ts";

/** The protocol of a connection. */
export type LinkProtocol = "tls" | "plain";

const protocolsByMode: Readonly<Record<TlsMode, readonly LinkProtocol[]>> = {
  off: ["plain"],
  both: ["tls", "plain"],
  required: ["tls"],
};

/** For log lines: a cluster is ready for `required` when all of its connections have TLS. */
export function tlsSuffixOf(socket: Socket): string {
  return socket instanceof TLSSocket ? " over TLS" : "";
}

const namesShownMax = 200;

export class PeerTls {
  readonly mode: TlsMode;
  /** The members' hosts, by id. A certificate without a node URI belongs to the member whose host it names. */
  readonly #hosts: () => Iterable<readonly [NodeId, string]>;
  readonly #server: SecureServer | null;
  readonly #admitsAnyNode: boolean;
  #context: SecureContext | null;

  constructor(tls: PortTls, hosts: () => Iterable<readonly [NodeId, string]>, log: ThrottledLog) {
    this.mode = tls.mode;
    this.#hosts = hosts;
    this.#admitsAnyNode = tls.mode !== "off" && tls.credentials.admitsAnyNode === true;
    const options = tls.mode === "off" ? null : optionsOf(tls.credentials);
    this.#context = options === null ? null : createSecureContext(options);
    const onFailed = (error: Error, address: string): void => {
      const message = `a TLS handshake with ${address} failed: ${handshakeFaultOf(error)}`;
      log.write("info", `handshake ${address}`, message, { address });
    };
    this.#server = options === null ? null : new SecureServer(options, onFailed);
  }

  /** The protocols to dial with, in order. The next is tried only if the peer does not support the previous one. */
  get protocols(): readonly LinkProtocol[] {
    return protocolsByMode[this.mode];
  }

  /** Sets the credentials for new connections. Existing ones stay open. */
  setCredentials(credentials: Credentials): void {
    if (this.#server === null) return;
    const options = optionsOf(credentials);
    this.#context = createSecureContext(options);
    this.#server.setOptions(options);
  }

  /** The accepting side; see `SecureServer.accept`. */
  accept(socket: Socket, onSecure: (socket: TLSSocket) => void): void {
    this.#server?.accept(socket, onSecure);
  }

  /** The dialling side: starts TLS on an open connection. `validateCertificate` checks the peer's certificate. */
  startTls(socket: Socket): TLSSocket {
    if (this.#context === null) throw new Error("this node has no certificate to dial with");
    const secureContext = this.#context;
    return connect({ socket, secureContext, rejectUnauthorized: false, checkServerIdentity: () => undefined });
  }

  /** Why the certificate at the other end is not that of `nodeId`; undefined when it is. */
  validateCertificate(nodeId: NodeId, socket: TLSSocket): HandshakeRejection | undefined {
    const fault = certificateFaultOf(socket);
    if (fault !== undefined) return { code: "wrongCertificate", detail: `the certificate of ${nodeId} ${fault}` };
    const certificate = certificateOf(socket);
    if (certificate === undefined) return { code: "wrongCertificate", detail: `${nodeId} presents no certificate` };
    const holder = memberIdOf(certificate, this.#hosts());
    if (holder === nodeId || (this.#admitsAnyNode && holder !== undefined)) return undefined;
    const names = (certificate.subjectaltname ?? "none").slice(0, namesShownMax);
    const whose = holder === undefined ? "a certificate that names no single member" : `the certificate of ${holder}`;
    const detail = `${nodeId} has ${whose}: it needs the name ${nodeUriOf(nodeId)}, and its names are ${names}`;
    return { code: "wrongCertificate", detail };
  }
}

/** Sessions are never resumed, so each connection presents a certificate that is valid now. */
function optionsOf({ cert, key, ca = "" }: Credentials): TlsOptions {
  return {
    cert,
    key,
    ca: ca === "" ? [] : ca,
    allowPartialTrustChain: true,
    minVersion: "TLSv1.2",
    secureOptions: constants.SSL_OP_NO_RENEGOTIATION | constants.SSL_OP_NO_TICKET,
    // `validateCertificate` decides instead, so that both ends can log the reason.
    requestCert: true,
    rejectUnauthorized: false,
  };
}
