/**
 * @module
 * The order of certificates, and the day on which they end.
 */

import type { X509Certificate } from "node:crypto";

/**
 * The certificate first, then each issuer behind what it issued, as TLS sends them. The rest keeps its order behind
 * them: it may be another way to an authority.
 */
export function inOrder(leaf: X509Certificate, others: readonly X509Certificate[]): readonly X509Certificate[] {
  const path = pathFrom(leaf, others);
  return [...path, ...others.filter((other) => !path.includes(other))];
}

/** Whether one of the authorities has signed `leaf`, or one of the others that has signed it. */
export function isTrustedBy(
  authorities: readonly X509Certificate[],
  leaf: X509Certificate,
  others: readonly X509Certificate[],
): boolean {
  return pathFrom(leaf, others).some((shown) =>
    authorities.some((authority) => shown.checkIssued(authority) && shown.verify(authority.publicKey)),
  );
}

/**
 * When `leaf` is no longer accepted, in milliseconds since 1970: it ends, or one on the way to its authority does. Where
 * several have issued the same, the last one counts.
 */
export function endMsOf(leaf: X509Certificate, others: readonly X509Certificate[]): number {
  return Math.min(...pathFrom(leaf, others).map(validToMs));
}

/** The last certificate on the way from `leaf` to its root; `leaf` itself if its issuer is not among the others. */
export function topOf(leaf: X509Certificate, others: readonly X509Certificate[]): X509Certificate {
  return pathFrom(leaf, others).at(-1) ?? leaf;
}

export function validToMs(certificate: X509Certificate): number {
  return Date.parse(certificate.validTo);
}

function pathFrom(leaf: X509Certificate, others: readonly X509Certificate[]): readonly X509Certificate[] {
  const path = [leaf];
  const left = new Set(others.filter(({ fingerprint256 }) => fingerprint256 !== leaf.fingerprint256));
  for (let last: X509Certificate | undefined = leaf; last !== undefined; ) {
    const issued: X509Certificate = last;
    if (issued.checkIssued(issued)) break; // It has signed itself.
    last = [...left]
      .filter((candidate) => issued.checkIssued(candidate) && issued.verify(candidate.publicKey))
      .toSorted((a, b) => validToMs(b) - validToMs(a))[0];
    if (last === undefined) break;
    left.delete(last);
    path.push(last);
  }
  return path;
}
