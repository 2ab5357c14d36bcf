/**
 * @module
 * Maps a certificate to a node id. The caller has already verified its signature.
 */

import { X509Certificate } from "node:crypto";
import type { DetailedPeerCertificate, PeerCertificate, TLSSocket } from "node:tls";
import { isNodeId } from "../address/node-id.ts";

const nodeUriStart = "balsa://node/";

/** Identifies a client that holds the cluster's secret. */
export const adminUri = "balsa://admin";

export function isAdminCertificate(certificate: Pick<PeerCertificate, "subjectaltname">): boolean {
  return namesIn(certificate).includes(`URI:${adminUri}`);
}

/** The `checkServerIdentity` of a holder of the secret. Addresses change, so a node is accepted at any address. */
export function checkIsNode(_host: string, certificate: Pick<PeerCertificate, "subjectaltname">): Error | undefined {
  return nodeIdOf(certificate) === undefined ? new Error("the certificate of that server names no node") : undefined;
}

/**
 * The other end's certificate with its chain. Undefined if it presented none, or once the connection is closed.
 * `authorized` is no substitute: it is true for every resumed TLS 1.3 session.
 */
export function certificateOf(socket: TLSSocket): DetailedPeerCertificate | undefined {
  const certificate: Partial<DetailedPeerCertificate> | null = socket.getPeerCertificate(true);
  return certificate?.raw === undefined ? undefined : (certificate as DetailedPeerCertificate);
}

/** The URI that identifies a node among its certificate's subject alternative names. */
export function nodeUriOf(id: string): string {
  return `${nodeUriStart}${encodeURIComponent(id)}`;
}

/** The node that a verified certificate names by its URI; undefined when it names none, or several. */
export function nodeIdOf(certificate: Pick<PeerCertificate, "subjectaltname">): string | undefined {
  const uris = nodeUrisIn(namesIn(certificate));
  const id = uris.length === 1 ? decoded(uris[0]?.slice(nodeUriStart.length) ?? "") : undefined;
  return isNodeId(id) ? id : undefined;
}

/**
 * Like `nodeIdOf`, but a verified certificate without a node URI belongs to the member whose host is among its DNS
 * names. It identifies no node if several members match. Wildcards never match.
 */
export function memberIdOf(
  certificate: Pick<PeerCertificate, "subjectaltname">,
  hosts: Iterable<readonly [id: string, host: string]>,
): string | undefined {
  const names = namesIn(certificate);
  if (nodeUrisIn(names).length > 0) return nodeIdOf(certificate);
  const dnsNames = new Set(names.filter((name) => name.startsWith("DNS:")).map((name) => name.slice(4).toLowerCase()));
  const ids = new Set<string>();
  for (const [id, host] of hosts) if (dnsNames.has(host.toLowerCase())) ids.add(id);
  const [id] = ids;
  return ids.size === 1 ? id : undefined;
}

/** Whether the certificate has no node URI, and would identify a member at one of its DNS names. */
export function mayNameHost(certificate: Pick<PeerCertificate, "subjectaltname">): boolean {
  const names = namesIn(certificate);
  return nodeUrisIn(names).length === 0 && names.some((name) => name.startsWith("DNS:"));
}

/**
 * Why no other node would accept the certificate as that of `id`; undefined if they may. Without a URI, that depends on
 * the node's address in the configuration.
 */
export function ownCertificateFault(id: string, pem: string, admitsAnyNode = false): string | undefined {
  const names = { subjectaltname: new X509Certificate(pem).subjectAltName ?? "" };
  const holder = nodeIdOf(names);
  if (admitsAnyNode) {
    if (holder !== undefined) return undefined;
    return `the certificate for other nodes names no node: make one with a name such as ${nodeUriOf("app")} (balsa cert node app)`;
  }
  if (holder === id || mayNameHost(names)) return undefined;
  const whose = holder === undefined ? "names no single node" : `is that of ${holder}`;
  return `the certificate that ${id} has for other nodes ${whose}: make one with the name ${nodeUriOf(id)} (balsa cert node ${id})`;
}

/**
 * The subject alternative names, as `DNS:n1.example`. Node.js quotes names with unusual characters, which are neither
 * ids nor hosts.
 */
function namesIn({ subjectaltname = "" }: Pick<PeerCertificate, "subjectaltname">): readonly string[] {
  return subjectaltname.replace(/"(?:[^"\\]|\\.)*"/g, '"').split(", ");
}

function nodeUrisIn(names: readonly string[]): readonly string[] {
  return names.filter((name) => name.startsWith(`URI:${nodeUriStart}`)).map((name) => name.slice(4));
}

function decoded(text: string): string | undefined {
  try {
    return decodeURIComponent(text);
  } catch {
    return undefined;
  }
}
