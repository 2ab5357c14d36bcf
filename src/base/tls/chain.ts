/**
 * @module
 * Orders certificate chains, and finds when they expire.
 */

import type { X509Certificate } from "node:crypto";

/**
 * The leaf first, then each issuer after the certificate that it issued, as TLS sends them. The rest follow in their
 * original order: they may form another path to a CA.
 */
export function inOrder(leaf: X509Certificate, others: readonly X509Certificate[]): readonly X509Certificate[] {
  const path = pathFrom(leaf, others);
  return [...path, ...others.filter((other) => !path.includes(other))];
}

/** Whether one of the CAs has signed `leaf`, directly or through the `others`. */
export function isTrustedBy(
  cas: readonly X509Certificate[],
  leaf: X509Certificate,
  others: readonly X509Certificate[],
): boolean {
  return pathFrom(leaf, others).some((certificate) =>
    cas.some((ca) => certificate.checkIssued(ca) && certificate.verify(ca.publicKey)),
  );
}

/**
 * When `leaf` or a certificate on its path to the CA expires, in milliseconds since 1970. Among several issuers of one
 * certificate, the one that expires last counts.
 */
export function expiryMsOf(leaf: X509Certificate, others: readonly X509Certificate[]): number {
  return Math.min(...pathFrom(leaf, others).map(validToMs));
}

/** The last certificate on the path from `leaf` to its root; `leaf` itself if its issuer is not among the others. */
export function topOf(leaf: X509Certificate, others: readonly X509Certificate[]): X509Certificate {
  return pathFrom(leaf, others).at(-1) ?? leaf;
}

export function validToMs(certificate: X509Certificate): number {
  return Date.parse(certificate.validTo);
}

function pathFrom(leaf: X509Certificate, others: readonly X509Certificate[]): readonly X509Certificate[] {
  const path = [leaf];
  const remaining = new Set(others.filter(({ fingerprint256 }) => fingerprint256 !== leaf.fingerprint256));
  for (let last: X509Certificate | undefined = leaf; last !== undefined;) {
    const issued: X509Certificate = last;
    if (issued.checkIssued(issued)) break; // Self-signed.
    last = [...remaining]
      .filter((candidate) => issued.checkIssued(candidate) && issued.verify(candidate.publicKey))
      .toSorted((a, b) => validToMs(b) - validToMs(a))[0];
    if (last === undefined) break;
    remaining.delete(last);
    path.push(last);
  }
  return path;
}

const expiringMsMax = 21 * 86_400_000;

/** For how long before its end a certificate counts as expiring: a fifth of its lifetime, and at most 21 days. */
export function expiringMsOf(startMs: number, endMs: number): number {
  return Math.min(expiringMsMax, (endMs - startMs) / 5);
}
