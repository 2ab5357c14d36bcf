/**
 * @module
 * What a client in Node.js needs for nodes with TLS.
 */

/** Each is the path of a PEM file, or what such a file holds. */
export interface TlsOptions {
  /** The authorities that may have signed the nodes' certificates. Default: those that Node.js trusts. */
  readonly ca?: string | Uint8Array | undefined;
  /** Identifies this client to nodes that ask for a certificate. */
  readonly cert?: string | Uint8Array | undefined;
  /** Of `cert`. */
  readonly key?: string | Uint8Array | undefined;
}
