/**
 * @module
 * How a node asks other nodes over HTTP: with TLS or without, what it accepts there, and what it shows.
 */

import { Agent, type AgentOptions } from "node:https";
import { checkServerIdentity, createSecureContext, type DetailedPeerCertificate, rootCertificates } from "node:tls";
import { messageOf } from "../errors/caught.ts";
import type { PortTls, TlsPort } from "./mode.ts";
import { certificatesIn, isSignedBy } from "./node-callers.ts";
import { nodeIdOf } from "./node-identity.ts";

/** A plain answer to the first bytes of TLS. */
const plainAnswer = /wrong version number|packet length too long|record layer failure/;

/** Whether a call with TLS failed because the other side speaks none. */
export function isPlainAnswer(cause: unknown): boolean {
  return plainAnswer.test(messageOf(cause));
}

export class NodeAgents {
  readonly #credentialsOf: (port: TlsPort) => PortTls;
  readonly #options: AgentOptions;
  /** Made anew when the credentials are. */
  #made: { readonly of: readonly [PortTls, PortTls]; readonly agent: Agent } | null = null;

  /** `credentialsOf` gives the newest of this node's own ports. */
  constructor(credentialsOf: (port: TlsPort) => PortTls, options: AgentOptions = {}) {
    this.#credentialsOf = credentialsOf;
    this.#options = options;
  }

  /** How a node is asked of which only the address is known: as this node's own port is. With `both`, TLS comes first. */
  get schemes(): readonly ("http:" | "https:")[] {
    const { mode } = this.#credentialsOf("http");
    if (mode === "off") return ["http:"];
    return mode === "required" ? ["https:"] : ["https:", "http:"];
  }

  /** For `https:`. */
  get agent(): Agent {
    const [http, peer] = [this.#credentialsOf("http"), this.#credentialsOf("peer")];
    const made = this.#made;
    if (made !== null && isSame(made.of[0], http) && isSame(made.of[1], peer)) return made.agent;
    const agent = agentOf(http, peer, this.#options);
    made?.agent.destroy();
    this.#made = { of: [http, peer], agent };
    return agent;
  }

  close(): void {
    this.#made?.agent.destroy();
  }
}

/** Accepts the authorities of nodes, of clients and of the web; shows this node's certificate. */
function agentOf(http: PortTls, peer: PortTls, options: AgentOptions): Agent {
  const own = peer.mode === "off" ? null : peer.credentials;
  const clients = http.mode === "off" ? undefined : http.credentials.ca;
  const authorities = certificatesIn(own?.ca ?? "");
  const known = [own?.ca, clients].filter((ca) => ca !== undefined);
  const secureContext = createSecureContext({
    minVersion: "TLSv1.2",
    ...(own === null ? {} : { cert: own.cert, key: own.key }),
    // Without any, Node.js takes those of the web, and of NODE_EXTRA_CA_CERTS.
    ...(known.length === 0 ? {} : { ca: [...known, ...rootCertificates], allowPartialTrustChain: true }),
  });
  return new Agent({
    ...options,
    secureContext,
    rejectUnauthorized: true,
    // Each connection is checked in full.
    maxCachedSessions: 0,
    // A node is one at any address.
    checkServerIdentity: (host, certificate) => {
      const isNode = nodeIdOf(certificate) !== undefined;
      if (isNode && isSignedBy(certificate as DetailedPeerCertificate, authorities)) return undefined;
      return checkServerIdentity(host, certificate);
    },
  });
}

function isSame(a: PortTls, b: PortTls): boolean {
  if (a.mode === "off" || b.mode === "off") return a.mode === b.mode;
  return a.credentials === b.credentials;
}
