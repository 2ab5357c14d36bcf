/**
 * @module
 * Which node a certificate belongs to. Whether an authority has signed it is checked before.
 */

import { X509Certificate } from "node:crypto";
import type { DetailedPeerCertificate, PeerCertificate, TLSSocket } from "node:tls";
import { isNodeId } from "../address/node-id.ts";

const nodeUriStart = "balsa://node/";

/**
 * What the other end has shown, and with it those that signed it. Undefined if it has shown none, and once the connection
 * is closed. `authorized` does not tell: it is true for each session of TLS 1.3 that is resumed.
 */
export function certificateOf(socket: TLSSocket): DetailedPeerCertificate | undefined {
  const certificate: Partial<DetailedPeerCertificate> | null = socket.getPeerCertificate(true);
  return certificate?.raw === undefined ? undefined : (certificate as DetailedPeerCertificate);
}

/** Names the node among the subject alternative names of its certificate. */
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
 * As `nodeIdOf`. A verified certificate without such a URI belongs to the member at whose host one of its DNS names
 * points. A name of several members is that of none, and a wildcard is no name.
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

/**
 * Why no other node would take the certificate for that of `id`; undefined: they may. Without a URI, it depends on the
 * address that the cluster has for the node.
 */
export function ownCertificateFault(id: string, pem: string): string | undefined {
  const names = { subjectaltname: new X509Certificate(pem).subjectAltName ?? "" };
  const holder = nodeIdOf(names);
  const mayBeHost = nodeUrisIn(namesIn(names)).length === 0 && namesIn(names).some((name) => name.startsWith("DNS:"));
  if (holder === id || mayBeHost) return undefined;
  const whose = holder === undefined ? "names no single node" : `is that of ${holder}`;
  return `the certificate that ${id} has for other nodes ${whose}: make one with the name ${nodeUriOf(id)} (balsa cert node ${id})`;
}

/** As `DNS:n1.example`. Node.js quotes names with unusual characters, which are neither ids nor hosts. */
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
