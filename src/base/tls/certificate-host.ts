/**
 * @module
 * The hosts that a certificate is valid for: names and IP addresses, read from what people type or paste.
 */

import { isIP, isIPv6 } from "node:net";
import { isUnspecified } from "../address/address.ts";

export interface CertificateHost {
  readonly kind: "dns" | "ip";
  /** In lower case and without brackets, port or trailing dot; a name outside ASCII as punycode. */
  readonly value: string;
}

const label = "[a-z0-9_](?:[a-z0-9_-]{0,61}[a-z0-9_])?";
const namePattern = new RegExp(`^(?:\\*\\.${label}\\.)?(?:${label}\\.)*${label}$`);

/**
 * Reads a name, a wildcard (`*.balsa.example`) or an IP address; of a URL or of `host:port`, the host. Throws a
 * RangeError that says what to write.
 */
export function parseCertificateHost(text: string): CertificateHost {
  const typed = text.trim();
  const refuse = (why: string): never => {
    throw new RangeError(`${JSON.stringify(typed)} ${why}`);
  };
  if (typed === "") throw new RangeError("a host is empty: give a name or an IP address");
  if (typed.includes("%")) refuse("has a zone or an escape, which no certificate can hold: give the bare address");
  const host = isIPv6(typed)
    ? hostOf(`http://[${typed}]`)
    : hostOf(/^https?:\/\//i.test(typed) ? typed : withoutScheme(typed));
  if (host === null) return refuse("is not a host: give a name or an IP address, such as n1.example or 10.0.0.1");
  if (isUnspecified(host)) refuse("means every address of a machine: give the names and addresses that clients use");
  if (isIP(host) !== 0) {
    // A URL takes "10.1" for 10.0.0.1; somebody who writes that has left something out.
    if (isIP(host) === 4 && !typed.includes(host)) refuse("is not a whole IPv4 address");
    return { kind: "ip", value: host };
  }
  if (host.length > 253 || !namePattern.test(host)) refuse("is not a name that a certificate can hold");
  return { kind: "dns", value: host };
}

/** A path is no mistake in a URL, but `10.0.0.0/24` is one. */
function withoutScheme(typed: string): string {
  return /[/?#]/.test(typed) ? "" : `http://${typed}`;
}

/** As the URL standard reads it; null when there is none, or a user before it. */
function hostOf(url: string): string | null {
  // The standard drops tabs and line breaks from within.
  if (/\s/.test(url) || !URL.canParse(url)) return null;
  const { hostname, username, password } = new URL(url);
  if (hostname === "" || username !== "" || password !== "") return null;
  return hostname.replace(/^\[(.*)\]$/, "$1").replace(/\.$/, "");
}
