/**
 * @module
 * The check that a node makes before it sends a token to another: any program may have taken a stopped member's port.
 * It prevents accidents. Only TLS stops a program that imitates a node.
 */

import { createHash } from "node:crypto";

/** Needs no credentials. */
export const fingerprintPath = "/cluster/fingerprint";

/** Identifies a cluster without revealing its id, which only authenticated callers may learn. */
export function fingerprintOf(clusterId: string): string {
  return createHash("sha256").update(`balsa cluster ${clusterId}`).digest("hex");
}

type Body = Readonly<Record<string, unknown>>;

/** Whether the response to `fingerprintPath` is from a node. Without `clusterId`, a node of any cluster counts. */
export function mayReceiveToken(body: Body, clusterId: string | undefined): boolean {
  const { fingerprint, type } = body;
  if (typeof fingerprint === "string") return clusterId === undefined || fingerprint === fingerprintOf(clusterId);
  // Releases up to 0.3.0 lack the route. A node that waits for its resync rejects it, and reads no tokens.
  return type === "urn:balsa:error:ROUTE_NOT_FOUND" || type === "urn:balsa:error:NO_LEADER";
}
