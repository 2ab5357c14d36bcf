/**
 * @module
 * What a port takes: plain connections, TLS, or both, told apart by their first byte.
 */

import type { Credentials } from "./credentials.ts";

export type TlsMode = "off" | "both" | "required";

export const tlsModes: readonly TlsMode[] = ["off", "both", "required"];

/** What a thread is told of one port. Plain data; later credentials reach it over the control plane. */
export type PortTls =
  | { readonly mode: "off" }
  | { readonly mode: "both" | "required"; readonly credentials: Credentials };

/** The two ports that have credentials of their own. */
export type TlsPort = "http" | "peer";
