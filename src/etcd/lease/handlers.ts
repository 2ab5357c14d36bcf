/**
 * @module
 * etcd's Lease service. Its leases are those of the HTTP API, with times in whole seconds.
 */

import type { Operation } from "../../kv/command.ts";
import { keepAliveLeasesMax, leaseTtlMsMax, longLeaseTtlMsMax } from "../../kv/limits.ts";
import { leaseIdOf } from "../../kv/rows/lease-id.ts";
import { plainWrite } from "../../server/service/dispatcher.ts";
import type { LeaseInfo, LeaseReadLevel } from "../../server/service/leases.ts";
import { linearizable } from "../../server/service/reads.ts";
import type { EtcdContext } from "../context.ts";
import { etcdError } from "../errors.ts";
import { rejectionError } from "../kv/responses.ts";
import type { Handlers, RequestOf, ResponseOf, StreamCall } from "../methods.ts";

/** A shorter time to live is raised to this, as in etcd with its default election timeout. */
const ttlSecondsMin = 2;

const withoutKeys: LeaseReadLevel = { ...linearizable, omitsKeys: true };

export const leaseHandlers: Handlers = {
  LeaseGrant(context, call, request) {
    context.service.kv.write(call, grantOf(request), plainWrite, (rpc, revision, result) => {
      if (result.kind !== "leaseGranted") throw rejectionError(result);
      rpc.respond({ header: context.header(revision), id: BigInt(result.leaseId), ttl: secondsOf(result.ttlMs) });
    });
  },

  LeaseRevoke(context, call, { id }) {
    const operation = { kind: "leaseRevoke", leaseId: leaseIdOf(id) } as const;
    context.service.kv.write(call, operation, plainWrite, (rpc, revision, result) => {
      if (result.kind !== "leaseEnded") throw rejectionError(result);
      rpc.respond({ header: context.header(revision) });
    });
  },

  LeaseKeepAlive(context, call) {
    serveKeepAlives(context, call.request);
  },

  LeaseTimeToLive(context, call, { id, keys }) {
    context.service.leases.get(
      call,
      leaseIdOf(id),
      keys ? linearizable : withoutKeys,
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

type Stream = StreamCall<"LeaseKeepAlive">["request"];

interface Renewal {
  /** Undefined until the renewal is applied. */
  response: ResponseOf<"LeaseKeepAlive"> | undefined;
}

/** The stream is not read while this many renewals await their responses. */
const pendingMax = keepAliveLeasesMax;

/**
 * Serves a LeaseKeepAlive stream. A client renews all its leases on one stream, so the renewals run concurrently and
 * can share a command. The responses keep the order of the requests.
 */
export function serveKeepAlives(context: EtcdContext, stream: Stream): void {
  /** In request order. */
  const pending: Renewal[] = [];
  let hasRequestEnded = false;
  stream.onMessage = ({ id }) => renew(id);
  stream.onRequestEnd = () => {
    hasRequestEnded = true;
    flush();
  };

  /** An unknown lease gets a time to live of 0. Any error ends the stream. */
  function renew(id: bigint): void {
    const renewal: Renewal = { response: undefined };
    if (pending.push(renewal) === pendingMax) stream.pause();
    stream.operation((call) =>
      context.service.leases.keepAlive(call, leaseIdOf(id), plainWrite, (_, revision, result) => {
        if (result.kind !== "leasesRenewed") throw rejectionError(result);
        renewal.response = { header: context.header(revision), id, ttl: secondsOf(result.leases[0]?.ttlMs ?? 0) };
        flush();
      }),
    );
  }

  function flush(): void {
    const wasFull = pending.length >= pendingMax;
    for (let response = pending[0]?.response; response !== undefined; response = pending[0]?.response) {
      pending.shift();
      stream.send(response);
    }
    if (hasRequestEnded && pending.length === 0) stream.end();
    else if (wasFull && pending.length < pendingMax) stream.resume();
  }
}

/** Rounds down, so that a client never relies on more time than a lease has. */
function secondsOf(ms: number): number {
  return Math.floor(ms / 1000);
}
