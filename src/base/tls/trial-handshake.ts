/**
 * @module
 * Finds out whether a certificate can work, by a TLS handshake with itself in memory. OpenSSL loads many certificates that
 * it then rejects in every handshake: for their curve, their key usages or their signature.
 */

import { Duplex } from "node:stream";
import { connect, type TLSSocket } from "node:tls";
import { handshakeFaultOf } from "./fault.ts";
import { createTrustingServer } from "./trust.ts";

/** The end of a connection at which a certificate is presented. */
export type TlsRole = "server" | "client";

/** PEM. `ca` is the top of the certificate's own chain: whether others trust it is a separate question. */
interface TrialCredentials {
  readonly cert: string;
  readonly key: string;
  readonly ca: string;
}

/** These are reported with their dates elsewhere. */
const timeCodes: ReadonlySet<string> = new Set(["CERT_HAS_EXPIRED", "CERT_NOT_YET_VALID"]);

const wrongUsage: Readonly<Record<TlsRole, string>> = {
  server:
    "this certificate is one for clients or for another use, and others reject it from a node; make one for this node, " +
    "with the extended key usage serverAuth and the key usage digitalSignature",
  client:
    "this certificate is one for servers or for another use, and nodes reject it from a peer or client; " +
    "it needs the extended key usage clientAuth and the key usage digitalSignature",
};

/** Why the other end would reject the certificate in one of these roles. Undefined if it would not. */
export async function trialFaultOf(
  credentials: TrialCredentials,
  roles: readonly TlsRole[],
): Promise<string | undefined> {
  if (roles.length === 0) return undefined;
  const codes = await handshake(credentials).catch((error: Error) => handshakeFaultOf(error));
  if (typeof codes === "string")
    return `no TLS handshake succeeds with this certificate (${codes}); use a key of RSA, P-256, P-384, P-521 or Ed25519`;
  for (const role of roles) {
    const code = codes[role];
    if (code === undefined || timeCodes.has(code)) continue;
    // Deno ignores `allowPartialTrustChain`, so it misses the root of every chain that a file leaves out.
    if (code === "UNABLE_TO_GET_ISSUER_CERT_LOCALLY" && process.versions["deno"] !== undefined) continue;
    return code === "INVALID_PURPOSE" ? wrongUsage[role] : `others reject this certificate or its chain (${code})`;
  }
  return undefined;
}

/** Resolves with OpenSSL's error code for the certificate in each role. */
async function handshake(credentials: TrialCredentials): Promise<Record<TlsRole, string | undefined>> {
  const options = { ...credentials, rejectUnauthorized: false, allowPartialTrustChain: true };
  const [near, far] = socketPair();
  const server = createTrustingServer({ ...options, requestCert: true });
  const client = connect({ ...options, socket: near, checkServerIdentity: () => undefined });
  try {
    return await new Promise((resolve, reject) => {
      let accepted: TLSSocket | undefined;
      let isConnected = false;
      const finish = (): void => {
        if (isConnected && accepted !== undefined) resolve({ server: codeOf(client), client: codeOf(accepted) });
      };
      server.on("tlsClientError", reject).on("secureConnection", (socket) => {
        accepted = socket.on("error", reject);
        finish();
      });
      client.on("error", reject).on("secureConnect", () => {
        isConnected = true;
        finish();
      });
      server.emit("connection", far);
    });
  } finally {
    for (const stream of [client, near, far]) stream.destroy();
  }
}

function codeOf({ authorized, authorizationError }: TLSSocket): string | undefined {
  return authorized ? undefined : String(authorizationError);
}

function socketPair(): readonly [Duplex, Duplex] {
  const writingTo = (other: () => Duplex): Duplex =>
    new Duplex({
      read: () => undefined,
      write: (chunk, _, done) => {
        process.nextTick(() => other().push(chunk));
        done();
      },
    });
  const near: Duplex = writingTo(() => far);
  const far: Duplex = writingTo(() => near);
  return [near, far];
}
