/**
 * @module
 * The metric for the expiry of tokens. It names no token, because only admins may list them.
 */

import type { MetadataView } from "../../actors/ingress/metadata.ts";
import { decode } from "../../base/cbor/codec.ts";
import { decodeToken } from "../../kv/token.ts";
import type { Family } from "./family.ts";

export function tokenFamily(metadata: MetadataView): Family {
  return {
    name: "balsa_token_expiry_time_seconds",
    help: "When the next token expires, in seconds since 1970; absent if none will",
    type: "gauge",
    collect: () => {
      const nowMs = Date.now();
      let nextMs = Number.POSITIVE_INFINITY;
      for (const { value } of metadata.list("tokens").values()) {
        const endsAtMs = decodeToken(value, { decode })?.endsAtMs ?? 0;
        if (endsAtMs > nowMs) nextMs = Math.min(nextMs, endsAtMs);
      }
      return Number.isFinite(nextMs) ? [{ labels: {}, value: nextMs / 1_000 }] : [];
    },
  };
}
