/**
 * @module
 * TLS servers that trust every certificate in `ca`, also an intermediate CA without its root.
 *
 * Clients do so with the option `allowPartialTrustChain`. `tls.Server` does not pass that option on, so it is set here on
 * the server's context. The public alternative, a `TRUSTED CERTIFICATE` block, would accept an expired intermediate.
 *
 * Relies on an internal: a TLS server's `_sharedCreds`. Tested in `test/unit/base/tls/trust.test.ts`.
 */

import { createServer, type Server, type TlsOptions } from "node:tls";

/** Undocumented in Node.js. Without it, an intermediate CA is not trusted, and nothing more is. */
interface ServerInternals {
  readonly _sharedCreds?: { readonly context?: { setAllowPartialTrustChain?(): void } };
}

export function createTrustingServer(options: TlsOptions): Server {
  const server = createServer(options);
  allowPartialChains(server);
  return server;
}

/** Applies to the handshakes from now on. */
export function setTrustingContext(server: Server, options: TlsOptions): void {
  server.setSecureContext(options);
  allowPartialChains(server);
}

function allowPartialChains(server: Server): void {
  (server as ServerInternals)._sharedCreds?.context?.setAllowPartialTrustChain?.();
}
