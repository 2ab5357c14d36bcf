/**
 * @module
 * Reports which of this node's ports have TLS, and when their certificates expire.
 */

import { expiryMsOfCredentials } from "../../base/tls/credentials.ts";
import type { PortTls, TlsPort } from "../../base/tls/mode.ts";
import type { Family } from "./family.ts";

type Ports = Readonly<Record<TlsPort, PortTls>>;

/** For `GET /status`. */
export function describeTls({ http, peer }: Ports): object {
  return { http: describePort(http), peer: describePort(peer) };
}

function describePort(tls: PortTls): object {
  if (tls.mode === "off") return { mode: tls.mode };
  return { mode: tls.mode, expiresAt: new Date(expiryMsOfCredentials(tls.credentials)).toISOString() };
}

/** `ports` returns the current TLS settings. */
export function certificateFamily(ports: () => Ports): Family {
  return {
    name: "balsa_certificate_expiry_time_seconds",
    help: "When this node's certificate expires, in seconds since 1970",
    type: "gauge",
    collect: () =>
      Object.entries(ports()).flatMap(([port, tls]) =>
        tls.mode === "off" ? [] : [{ labels: { port }, value: expiryMsOfCredentials(tls.credentials) / 1_000 }],
      ),
  };
}
