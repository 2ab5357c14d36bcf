/**
 * @module
 * Authorizes a write again when it is applied, against the tokens and leases at that log index. So a lagging or
 * partitioned node cannot admit a write that is no longer allowed.
 *
 * All nodes must reach the same decision. Changing a decision here or in `permission.ts` needs a new cluster version
 * (docs/reference/formats.md).
 *
 * A command carries the log position at which its token was created, so a later token of the same name cannot authorize
 * it.
 */

import type { Command, Operation, Principal } from "../command.ts";
import { type MetadataItem, readMetadataItem } from "../metadata.ts";
import { isAllowed, type LeaseUse, leasesUsed, type Permissions, rangesOutside } from "../permission.ts";
import type { Rejection } from "../result.ts";
import { attachmentScanWithin } from "../rows/keys.ts";
import type { Crc32 } from "../rows/record.ts";
import type { RowReader, Scan } from "../rows/row.ts";
import type { Steps } from "../rows/steps.ts";
import { decodeToken, type Token } from "../token.ts";
import type { Execution } from "./execution.ts";
import type { ResultCodec } from "./idempotency.ts";
import type { LeaseRecord } from "./lease.ts";
import { encodeOwner, overlapsOwner, ownsKey } from "./lease-owner.ts";

const revoked: Rejection = { kind: "tokenRevoked" };
const forbidden: Rejection = { kind: "forbidden" };

const decoded = new WeakMap<MetadataItem, Token | undefined>();

/** Decodes the token once per metadata item. */
function tokenOf(item: MetadataItem, codec: Pick<ResultCodec, "decode">): Token | undefined {
  if (!decoded.has(item)) decoded.set(item, decodeToken(item.value, codec));
  return decoded.get(item);
}

/**
 * Returns why the token may not run the operation; null if it may, or if the command has no token. Token expiry is not
 * checked here: clocks differ, and a command must have the same effect on every node. The node that received the
 * request has checked it against its own clock.
 */
export function* authorize(
  { metadata, batch, codec }: Execution,
  principal: Principal | undefined,
  operation: Operation,
): Steps<Rejection | null> {
  if (principal === undefined) return null;
  const permissions = permissionsOf(metadata.get({ space: "tokens", name: principal.token }), principal, codec);
  if (permissions === undefined) return revoked;
  if (!isAllowed({ kind: "operation", operation }, permissions)) return forbidden;
  const uses = leasesUsed(operation);
  if (permissions.admin || uses.length === 0) return null;
  if (!uses.every((use) => ownerPermits(batch.leases.get(use.leaseId), use, permissions))) return forbidden;
  const unwritable = rangesOutside(permissions.write);
  for (const leaseId of new Set(uses.map((use) => use.leaseId))) {
    const lease = batch.leases.get(leaseId);
    if (lease === undefined || lease.keys === 0) continue;
    if (yield* batch.leases.holdsKeyIn(leaseId, unwritable)) return forbidden;
  }
  return null;
}

/**
 * A lease accepts only keys within its owner's prefixes. An empty lease can be used only by tokens that overlap them.
 */
function ownerPermits(lease: LeaseRecord | undefined, { key }: LeaseUse, { write }: Permissions): boolean {
  if (lease?.owner === undefined) return true;
  if (key !== undefined) return ownsKey(lease.owner, key);
  return lease.keys > 0 || overlapsOwner(lease.owner, write);
}

/** The owner to record in the leases that the current command grants. */
export function ownerOfNewLeases({ leaseOwner, metadata, codec }: Execution): Uint8Array | undefined {
  if (leaseOwner === undefined) return undefined;
  const permissions = permissionsOf(metadata.get({ space: "tokens", name: leaseOwner.token }), leaseOwner, codec);
  return permissions && encodeOwner(permissions);
}

/** The scans that `authorize` will need, predicted from the rows before the batch. */
export function authorizationScans(
  { principal, operation }: Command,
  reader: RowReader,
  { crc32, codec }: { readonly crc32: Crc32; readonly codec: Pick<ResultCodec, "decode"> },
): readonly Scan[] {
  const uses = principal === undefined ? [] : leasesUsed(operation);
  if (principal === undefined || uses.length === 0) return [];
  const permissions = permissionsOf(
    readMetadataItem(reader, { space: "tokens", name: principal.token }, crc32),
    principal,
    codec,
  );
  if (permissions === undefined || permissions.admin) return [];
  const unwritable = rangesOutside(permissions.write);
  return uses.flatMap(({ leaseId }) => unwritable.map(({ from, to }) => attachmentScanWithin(leaseId, from, to)));
}

/** Undefined if the token no longer exists. */
function permissionsOf(
  item: MetadataItem | undefined,
  { index }: Principal,
  codec: Pick<ResultCodec, "decode">,
): Permissions | undefined {
  return item?.index === index ? tokenOf(item, codec)?.permissions : undefined;
}
