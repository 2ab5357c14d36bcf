/**
 * @module
 * HTTP agents for requests to other nodes: the scheme, the trusted CAs, and this node's certificate.
 */

import { Agent, type AgentOptions } from "node:https";
import tls, { checkServerIdentity, createSecureContext, type DetailedPeerCertificate } from "node:tls";
import { hasSecret, type PortTls, type TlsPortName } from "./mode.ts";
import { certificatesIn, isSignedBy } from "./node-callers.ts";
import { checkIsNode, nodeIdOf } from "./node-identity.ts";

export class NodeAgents {
  readonly #credentialsOf: (port: TlsPortName) => PortTls;
  readonly #options: AgentOptions;
  /** The cached agent, which is replaced when the credentials change. */
  #cached: { readonly of: readonly [PortTls, PortTls]; readonly agent: Agent } | null = null;

  /** `credentialsOf` returns the current TLS configuration of one of this node's ports. */
  constructor(credentialsOf: (port: TlsPortName) => PortTls, options: AgentOptions = {}) {
    this.#credentialsOf = credentialsOf;
    this.#options = options;
  }

  /** The schemes to try for a node known only by its address: those of this node's own port, TLS first. */
  get schemes(): readonly ("http:" | "https:")[] {
    const { mode } = this.#credentialsOf("http");
    if (mode === "off") return ["http:"];
    return mode === "required" ? ["https:"] : ["https:", "http:"];
  }

  /** The agent for `https:`. */
  get agent(): Agent {
    const http = this.#credentialsOf("http");
    const peer = this.#credentialsOf("peer");
    const cached = this.#cached;
    if (cached !== null && isSame(cached.of[0], http) && isSame(cached.of[1], peer)) return cached.agent;
    const agent = agentOf(http, peer, this.#options);
    cached?.agent.destroy();
    this.#cached = { of: [http, peer], agent };
    return agent;
  }

  close(): void {
    this.#cached?.agent.destroy();
  }
}

/**
 * Trusts the peer CAs, the client CAs and those of Node.js, and presents this node's certificate. Only a peer CA vouches
 * for a node, and the others for a host. With a secret, it trusts only nodes that hold the secret.
 */
function agentOf(http: PortTls, peer: PortTls, options: AgentOptions): Agent {
  const own = peer.mode === "off" ? null : peer.credentials;
  const clientCa = http.mode === "off" ? undefined : http.credentials.ca;
  const peerCas = certificatesIn(own?.ca ?? "");
  const trustedCas = [own?.ca, clientCa].filter((ca) => ca !== undefined);
  const isExclusive = hasSecret(peer);
  const roots = isExclusive || trustedCas.length === 0 ? [] : defaultCas();
  const secureContext = createSecureContext({
    minVersion: "TLSv1.2",
    ...(own === null ? {} : { cert: own.cert, key: own.key }),
    // Without `ca`, Node.js uses its default CAs.
    ...(trustedCas.length === 0 ? {} : { ca: [...trustedCas, ...roots], allowPartialTrustChain: true }),
  });
  return new Agent({
    ...options,
    secureContext,
    rejectUnauthorized: true,
    // No session resumption, so every connection is fully verified.
    maxCachedSessions: 0,
    // A node's certificate is valid at any address.
    checkServerIdentity: (host, certificate) => {
      if (isExclusive) return checkIsNode(host, certificate);
      const isNode = nodeIdOf(certificate) !== undefined;
      if (isNode && isSignedBy(certificate as DetailedPeerCertificate, peerCas)) return undefined;
      return checkServerIdentity(host, certificate);
    },
  });
}

/** What Node.js trusts without `ca`, including `NODE_EXTRA_CA_CERTS` and `--use-system-ca`. */
function defaultCas(): readonly string[] {
  // Other runtimes may lack this function.
  if (typeof tls.getCACertificates !== "function") return tls.rootCertificates;
  const [listed, extra] = [tls.getCACertificates(), tls.getCACertificates("extra")];
  // With `--use-openssl-ca`, the list has only the extra ones, although the system's are trusted too.
  return listed.every((ca) => extra.includes(ca)) ? [...listed, ...tls.getCACertificates("system")] : listed;
}

function isSame(a: PortTls, b: PortTls): boolean {
  if (a.mode === "off" || b.mode === "off") return a.mode === b.mode;
  return a.credentials === b.credentials;
}
