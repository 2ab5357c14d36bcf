/**
 * @module
 * Keep-alives and reads of leases. Grants and revocations are ordinary writes (`KvService.write`).
 */

import type { Asked } from "../../kv/permission.ts";
import type { Lease, StateMoment } from "../../kv/state-view.ts";
import type { Call } from "./auth/access.ts";
import { type Dispatcher, deliverApplied, type OnApplied, type WriteOptions } from "./dispatcher.ts";
import { leaseNotFound } from "./errors.ts";
import { giveWay, type Level, type MomentReads, type PageSink, type ReadHeader } from "./reads.ts";
import type { ServiceRequest } from "./request.ts";

const keysAtOnce = 1000;
const leasesAtOnce = 256;
/** The initial permission check. Each lease's keys are authorized once they are read. */
const noKeys: Asked = { kind: "readKeys", keys: [] };

export interface LeaseInfo {
  readonly leaseId: number;
  readonly ttlMs: number;
  readonly remainingMs: number;
  readonly keys: readonly Uint8Array[];
}

/** Valid until the callback that received it settles. */
export interface LeaseReader extends ReadHeader {
  /** Adds the leases with ids above `after` until the page is full. Returns the last id if more follow. */
  fill(page: PageSink<LeaseInfo>, after: number): Promise<number | undefined>;
}

export class LeaseService {
  readonly #dispatcher: Dispatcher;
  readonly #reads: MomentReads;

  constructor(dispatcher: Dispatcher, reads: MomentReads) {
    this.#dispatcher = dispatcher;
    this.#reads = reads;
  }

  /** Keep-alives without a token or an idempotency key share one command. */
  keepAlive<Request extends ServiceRequest>(
    call: Call<Request>,
    leaseId: number,
    options: WriteOptions,
    onApplied: OnApplied<Request>,
  ): void {
    const dispatcher = this.#dispatcher;
    const operation = { kind: "leaseKeepAlive", leaseIds: [leaseId] } as const;
    if (options.idempotency !== undefined || call.grant !== undefined)
      return dispatcher.write(call, operation, options, onApplied);
    call.authorize({ kind: "operation", operation });
    const keepAlive = { kind: "keepAlive", leaseId, redirect: options.redirect } as const;
    dispatcher.submit(call, keepAlive, dispatcher.timeoutMsOf(call), deliverApplied, onApplied);
  }

  get(call: Call, leaseId: number, level: Level, onLease: (header: ReadHeader, lease: LeaseInfo) => void): void {
    this.#reads.submit(call, { level, asked: noKeys }, async (moment, ageMs) => {
      const lease = moment.lease(leaseId);
      if (lease === undefined) throw leaseNotFound(leaseId, moment.revision);
      onLease({ revision: moment.revision, ageMs }, await this.#describe(call, moment, lease));
    });
  }

  /** `onList` is called again if the state is replaced while it reads. */
  list(call: Call, level: Level, onList: (reader: LeaseReader) => Promise<void>): void {
    this.#reads.submit(call, { level, asked: noKeys }, (moment, ageMs) =>
      onList({ revision: moment.revision, ageMs, fill: (page, after) => this.#fill(call, moment, page, after) }),
    );
  }

  async #fill(call: Call, moment: StateMoment, page: PageSink<LeaseInfo>, start: number): Promise<number | undefined> {
    let after = start;
    let more = true;
    while (more && !page.isFull && call.request.isOpen) {
      const leases = await moment.leases({ after, limit: leasesAtOnce });
      more = leases.length > 0;
      for (const lease of leases) {
        if (page.isFull) break;
        page.add(await this.#describe(call, moment, lease));
        after = lease.leaseId;
      }
      await giveWay(this.#dispatcher);
    }
    if (more) more = (await moment.leases({ after, limit: 1 })).length > 0;
    return more ? after : undefined;
  }

  /** Throws FORBIDDEN unless the call may read every key of the lease. */
  async #describe(call: Call, moment: StateMoment, { leaseId, ttlMs, dueTime }: Lease): Promise<LeaseInfo> {
    const keys: Uint8Array[] = [];
    for (;;) {
      const batch = await moment.leaseKeys({ leaseId, after: keys.at(-1) ?? null, limit: keysAtOnce });
      call.authorize({ kind: "readKeys", keys: batch });
      keys.push(...batch);
      if (batch.length < keysAtOnce) break;
    }
    const remainingMs = Math.max(0, Math.round(dueTime - moment.time - this.#dispatcher.backend.sinceAppliedMs()));
    return { leaseId, ttlMs, remainingMs, keys };
  }
}
