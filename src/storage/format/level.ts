/**
 * @module
 * Which levels of formats this build reads: entries, messages between nodes, and snapshots. docs/formats.md lists them.
 */

import type { Command, Operation } from "../../kv/command.ts";
import type { SettingSpace } from "../../kv/rows/keys.ts";

/**
 * The highest. Level 1 is what version 0.1 reads; level 2 has what nodes remember of each other
 * (`src/raft/rollback/witness.ts`); level 3 has write sessions (`src/kv/machine/write-session.ts`), and commands that end many leases;
 * level 4 has settings (`src/kv/setting.ts`), and commands that say which token they were sent with. The docs list what
 * level 5 has.
 */
export const levelMax = 5;

/** From which level on the log may hold an operation. A node that meets one that it does not know stops. */
export const operationLevels: Readonly<Record<Operation["kind"], number>> = {
  put: 1,
  delete: 1,
  putAll: 1,
  deleteRange: 1,
  txn: 1,
  leaseGrant: 1,
  leaseKeepAlive: 1,
  leaseRevoke: 1,
  leaseExpire: 1,
  compact: 1,
  sessionOpen: 3,
  leasesExpire: 3,
  setting: 4,
};

/** Cache groups with `followCacheControl` or `passContentType`. An earlier release would silently ignore both. */
export const groupOptionsLevel = 5;

/** The level that a setting needs. A null value deletes it. */
export function settingLevel({
  space,
  value,
}: {
  readonly space: SettingSpace;
  readonly value: Uint8Array | null;
}): number {
  // Nodes write these documents with `JSON.stringify`, which adds no spaces and escapes every quote within a string.
  const hasGroupOptions =
    space === "caches" &&
    value !== null &&
    /"(?:followCacheControl|passContentType)":true/.test(new TextDecoder().decode(value));
  return hasGroupOptions ? groupOptionsLevel : operationLevels.setting;
}

/** The level that an operation needs with its content. */
export function operationLevel(operation: Operation): number {
  return operation.kind === "setting" ? settingLevel(operation) : operationLevels[operation.kind];
}

/** The same of a whole command. Numbers of writes came with sessions, and tokens with settings. */
export function commandLevel({ operation, principal, idempotency }: Omit<Command, "origin" | "sequence">): number {
  return Math.max(
    operationLevel(operation),
    idempotency?.place === undefined ? 1 : operationLevels.sessionOpen,
    principal === undefined ? 1 : operationLevels.setting,
  );
}
