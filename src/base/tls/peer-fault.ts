/**
 * @module
 * Whether the other nodes of a cluster would accept what a node shows them, as far as the node itself can tell.
 */

import { isTrustedBy } from "./chain.ts";
import type { Credentials } from "./credentials.ts";
import { certificatesIn } from "./node-callers.ts";
import { ownCertificateFault } from "./node-identity.ts";

/** Why they would refuse the credentials of the node `id`, in a sentence; undefined: nothing is known against them. */
export function peerFaultOf(id: string, { cert, ca = "" }: Credentials): string | undefined {
  const fault = ownCertificateFault(id, cert);
  if (fault !== undefined) return fault;
  const [leaf, ...others] = certificatesIn(cert);
  if (leaf === undefined || isTrustedBy(certificatesIn(ca), leaf, others)) return undefined;
  return (
    `the certificate that ${id} has for other nodes is of an authority that ${id} itself does not accept: nodes with the ` +
    "same --peer-tls-ca refuse it"
  );
}
