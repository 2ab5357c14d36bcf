/**
 * @module
 * Who a caller is, and what it may do.
 */

import type { Permissions } from "../../../kv/permission.ts";
import type { Grant } from "./token-table.ts";

export interface CallerIdentity {
  /** `owner` has the token from the node's directory, and `secret` has the cluster's secret. */
  readonly kind: "token" | "node" | "owner" | "secret" | "anonymous";
  /** The token's name or the node's id. */
  readonly name: string | null;
  /** 0 if it never expires. */
  readonly endsAtMs: number;
  /** Includes the permissions that `admin` implies. */
  readonly permissions: Permissions;
}

const everyKey = [new Uint8Array(0)];
const allPermissions: Permissions = { read: everyKey, write: everyKey, observe: true, admin: true };

/** A caller without credentials, where tokens are required. */
export const unauthenticated: CallerIdentity = {
  kind: "anonymous",
  name: null,
  endsAtMs: 0,
  permissions: { read: [], write: [], observe: false, admin: false },
};

export function unrestrictedIdentity(kind: CallerIdentity["kind"], name: string | null = null): CallerIdentity {
  return { kind, name, endsAtMs: 0, permissions: allPermissions };
}

export function tokenIdentity({ name, token: { endsAtMs, permissions } }: Grant): CallerIdentity {
  return { kind: "token", name, endsAtMs, permissions: permissions.admin ? allPermissions : permissions };
}
