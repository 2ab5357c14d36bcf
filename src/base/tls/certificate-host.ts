/**
 * @module
 * Parses the hosts that a certificate is valid for, names and IP addresses, from user input.
 */

import { isIP, isIPv6 } from "node:net";
import { isUnspecified } from "../address/address.ts";

export interface CertificateHost {
  readonly kind: "dns" | "ip";
  /** In lower case, without brackets, port or trailing dot. A non-ASCII name is in punycode. */
  readonly value: string;
}

const label = "[a-z0-9_](?:[a-z0-9_-]{0,61}[a-z0-9_])?";
const namePattern = new RegExp(`^(?:\\*\\.${label}\\.)?(?:${label}\\.)*${label}$`);

/**
 * Parses a name, a wildcard (`*.balsa.example`), an IP address, or the host of a URL or `host:port`. Throws a
 * RangeError with advice.
 */
export function parseCertificateHost(text: string): CertificateHost {
  const typed = text.trim();
  const reject = (why: string): never => {
    throw new RangeError(`${JSON.stringify(typed)} ${why}`);
  };
  if (typed === "") throw new RangeError("a host is empty: give a name or an IP address");
  if (typed.includes("%")) reject("has a zone or an escape, which no certificate can hold: give the bare address");
  const host = isIPv6(typed)
    ? hostOf(`http://[${typed}]`)
    : hostOf(/^https?:\/\//i.test(typed) ? typed : withoutScheme(typed));
  if (host === null) return reject("is not a host: give a name or an IP address, such as n1.example or 10.0.0.1");
  if (isUnspecified(host)) reject("means every address of a machine: give the names and addresses that clients use");
  if (isIP(host) !== 0) {
    // A URL reads "10.1" as 10.0.0.1, but here it is most likely incomplete.
    if (isIP(host) === 4 && !typed.includes(host)) reject("is not a whole IPv4 address");
    return { kind: "ip", value: host };
  }
  if (host.length > 253 || !namePattern.test(host)) reject("is not a name that a certificate can hold");
  return { kind: "dns", value: host };
}

/** Rejects a path when there is no scheme: `10.0.0.0/24` is a mistake. */
function withoutScheme(typed: string): string {
  return /[/?#]/.test(typed) ? "" : `http://${typed}`;
}

/** The host by the URL standard; null if there is none, or if the URL has credentials. */
function hostOf(url: string): string | null {
  // The standard would silently drop tabs and line breaks.
  if (/\s/.test(url) || !URL.canParse(url)) return null;
  const { hostname, username, password } = new URL(url);
  if (hostname === "" || username !== "" || password !== "") return null;
  return hostname.replace(/^\[(.*)\]$/, "$1").replace(/\.$/, "");
}
