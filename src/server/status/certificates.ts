/**
 * @module
 * Which of this node's ports have TLS, and until when others accept its certificates.
 */

import { endMsOfCredentials } from "../../base/tls/credentials.ts";
import type { PortTls, TlsPort } from "../../base/tls/mode.ts";
import type { Family } from "./family.ts";

type Ports = Readonly<Record<TlsPort, PortTls>>;

/** For `GET /status`. */
export function describeTls({ http, peer }: Ports): object {
  return { http: describePort(http), peer: describePort(peer) };
}

function describePort(tls: PortTls): object {
  if (tls.mode === "off") return { mode: tls.mode };
  return { mode: tls.mode, expiresAt: new Date(endMsOfCredentials(tls.credentials)).toISOString() };
}

/** `ports` gives those of the moment. */
export function certificateFamily(ports: () => Ports): Family {
  return {
    name: "balsa_certificate_expiry_time_seconds",
    help: "When others stop to accept this node's certificate, in seconds since 1970",
    type: "gauge",
    collect: () =>
      Object.entries(ports()).flatMap(([port, tls]) =>
        tls.mode === "off" ? [] : [{ labels: { port }, value: endMsOfCredentials(tls.credentials) / 1_000 }],
      ),
  };
}
