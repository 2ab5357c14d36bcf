/**
 * @module
 * Which connections a port accepts: plain, TLS, or both, distinguished by their first byte.
 */

import type { Credentials } from "./credentials.ts";

export type TlsMode = "off" | "both" | "required";

export const tlsModes: readonly TlsMode[] = ["off", "both", "required"];

/** One port's TLS configuration, as plain data for a thread. Renewed credentials arrive over the control plane. */
export type PortTls =
  { readonly mode: "off" } | { readonly mode: "both" | "required"; readonly credentials: Credentials };

/** Whether the cluster's secret secures the port. */
export function hasSecret(tls: PortTls): boolean {
  return tls.mode !== "off" && tls.credentials.isFromSecret === true;
}

/** The port for etcd's clients has the TLS of the HTTP port, but accepts no plain connection if it has a client CA. */
export function etcdTlsOf(http: PortTls): PortTls {
  return http.mode === "both" && http.credentials.etcdClientCa !== undefined ? { ...http, mode: "required" } : http;
}

/** The two ports that have credentials of their own. */
export type TlsPortName = "http" | "peer";
