/**
 * @module
 * What TLS a port has, as programs say it.
 */

import type { CredentialFiles } from "../../base/tls/credentials.ts";
import type { TlsMode } from "../../base/tls/mode.ts";

/** Paths of PEM files, which are taken up anew when they are replaced, or what such files hold. */
export interface TlsOptions extends CredentialFiles {
  /** `both` takes plain connections as well, on the same port. Default: `required`. */
  readonly mode?: TlsMode;
}

/** Nodes are known by their certificates, so each needs the authorities of the others'. */
export interface PeerTlsOptions extends TlsOptions {
  readonly ca: NonNullable<CredentialFiles["ca"]>;
}
