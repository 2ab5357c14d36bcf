/**
 * @module
 * etcd's Lease service. Its leases are those of the HTTP API, with times in whole seconds.
 */

import type { Operation } from "../../../kv/command.ts";
import { leaseTtlMsMax, longLeaseTtlMsMax } from "../../../kv/limits.ts";
import { leaseIdOf } from "../../../kv/rows/lease-id.ts";
import type { LeaseInfo, LeaseReadLevel } from "../../service/leases.ts";
import { etcdError } from "../errors.ts";
import type { Handlers, RequestOf } from "../methods.ts";
import { KeepAliveStream } from "./keep-alive.ts";
import { errorOf, plainWrite, secondsOf } from "./results.ts";

/** A shorter time to live is raised to this, as in etcd with its default election timeout. */
const ttlSecondsMin = 2;

const withKeys: LeaseReadLevel = { stale: false, byLease: false, maxAgeMs: Infinity, redirect: false };
const withoutKeys: LeaseReadLevel = { ...withKeys, omitsKeys: true };

export const leaseHandlers: Handlers = {
  LeaseGrant(context, call, request) {
    context.service.kv.write(call, grantOf(request), plainWrite, (rpc, revision, result) => {
      if (result.kind !== "leaseGranted") throw errorOf(result);
      rpc.respond({ header: context.header(revision), id: BigInt(result.leaseId), ttl: secondsOf(result.ttlMs) });
    });
  },

  LeaseRevoke(context, call, { id }) {
    const operation = { kind: "leaseRevoke", leaseId: leaseIdOf(id) } as const;
    context.service.kv.write(call, operation, plainWrite, (rpc, revision, result) => {
      if (result.kind !== "leaseEnded") throw errorOf(result);
      rpc.respond({ header: context.header(revision) });
    });
  },

  LeaseKeepAlive(context, call) {
    new KeepAliveStream(context, call.request).start();
  },

  LeaseTimeToLive(context, call, { id, keys }) {
    context.service.leases.get(
      call,
      leaseIdOf(id),
      keys ? withKeys : withoutKeys,
      ({ revision }, lease) => {
        const times = { ttl: remainingSecondsOf(lease), grantedTtl: secondsOf(lease.ttlMs) };
        call.request.respond({ header: context.header(revision), id, ...times, keys: lease.keys });
      },
      ({ revision }) => call.request.respond({ header: context.header(revision), id, ttl: -1 }),
    );
  },

  /** Like etcd, lists the leases in the order in which they expire. */
  LeaseLeases(context, call) {
    context.service.leases.list(call, withoutKeys, async (reader) => {
      const found: LeaseInfo[] = [];
      await reader.fill({ isFull: false, add: (lease) => void found.push(lease) }, 0);
      found.sort((one, other) => one.remainingMs - other.remainingMs);
      const leases = found.map(({ leaseId }) => ({ id: BigInt(leaseId) }));
      call.request.respond({ header: context.header(reader.revision), leases });
    });
  },
};

/** Uses the form that needs cluster version 8 only if the request does. */
function grantOf({ id, ttl }: RequestOf<"LeaseGrant">): Operation {
  const ttlMs = Math.max(ttl, ttlSecondsMin) * 1000;
  if (ttlMs > longLeaseTtlMsMax) throw etcdError("leaseTtlTooLarge");
  if (id === 0n && ttlMs <= leaseTtlMsMax) return { kind: "leaseGrant", ttlMs };
  return { kind: "leaseGrant", ttlMs, leaseId: leaseIdOf(id) };
}

/** Always below the granted time, as in etcd. The store's clock is coarse, and may show all of it or more. */
function remainingSecondsOf({ remainingMs, ttlMs }: LeaseInfo): number {
  return secondsOf(Math.min(remainingMs, ttlMs - 1));
}
