/**
 * @module
 * Reports which of this node's ports have TLS, and when their certificates expire.
 */

import { X509Certificate } from "node:crypto";
import { expiringMsOf } from "../../base/tls/chain.ts";
import { expiryMsOfCredentials } from "../../base/tls/credentials.ts";
import type { PortTls, TlsPortName } from "../../base/tls/mode.ts";
import { type Family, gauge } from "./family.ts";

type Ports = Readonly<Record<TlsPortName, PortTls>>;

/** For `GET /status`. */
export function describeTls({ http, peer }: Ports): object {
  return { http: describePort(http), peer: describePort(peer) };
}

function describePort(tls: PortTls): object {
  if (tls.mode === "off") return { mode: tls.mode };
  const startMs = Date.parse(new X509Certificate(tls.credentials.cert).validFrom);
  const endMs = expiryMsOfCredentials(tls.credentials);
  const isExpiring = endMs - Date.now() <= expiringMsOf(startMs, endMs);
  return { mode: tls.mode, expiresAt: new Date(endMs).toISOString(), ...(isExpiring ? { expiring: true } : {}) };
}

export function certificateFamily(ports: Ports): Family {
  const times = Object.entries(ports).flatMap(([port, tls]) =>
    tls.mode === "off" ? [] : [{ labels: { port }, value: expiryMsOfCredentials(tls.credentials) / 1_000 }],
  );
  return gauge(
    "balsa_certificate_expiry_time_seconds",
    "When this node's certificate expires, in seconds since 1970",
    times,
  );
}
