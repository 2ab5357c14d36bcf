/**
 * @module
 * What of a token goes with a write into the log.
 */

import { createHash } from "node:crypto";
import type { Idempotency, Principal } from "../../../kv/command.ts";
import { requestHashBytes } from "../../../kv/limits.ts";
import type { Grant } from "./token-table.ts";

export function principalOf({ name, index }: Grant): Principal {
  return { token: Buffer.from(name), index };
}

/**
 * A name of a write belongs to the token that sent it. The same Idempotency-Key of another token is another key. A session
 * has an id that only its client knows, and a number in it that another token sends is another request.
 */
export function ownedBy(grant: Grant | undefined, idempotency: Idempotency): Idempotency {
  if (grant === undefined) return idempotency;
  const { key, requestHash, place } = idempotency;
  if (place === undefined) return { key: hashOf(grant, key), requestHash };
  return { key, requestHash: hashOf(grant, requestHash).subarray(0, requestHashBytes), place };
}

function hashOf({ name, index }: Grant, bytes: Uint8Array): Buffer {
  return createHash("sha256")
    .update(JSON.stringify([name, index]))
    .update(bytes)
    .digest();
}
