/**
 * @module
 * The Lock and Election services.
 */

import type { KeyRange } from "../../kv/rows/keys.ts";
import type { KeyItem } from "../../kv/rows/record.ts";
import type { Call } from "../../server/service/auth/access.ts";
import type { EtcdContext } from "../context.ts";
import { EtcdError } from "../errors.ts";
import { sendPaced } from "../flow-control.ts";
import { keyValueOf } from "../kv/responses.ts";
import type { Handlers, RequestOf, ResponseOf, StreamCall } from "../methods.ts";
import type { Rpc } from "../rpc.ts";
import type { Decoded } from "../schema/types.ts";
import { type WaiterEntry, WaiterQueue, waiterRange } from "./queue.ts";
import { watchedKey } from "./steps.ts";

export const concurrencyHandlers: Handlers = {
  Lock(context, call, { name, lease }) {
    const range = queueToJoin(call, name);
    respondWith(context, call.request, async (queue) => {
      const entry = await queue.join(range, lease, new Uint8Array(0));
      const revision = await queue.untilFirst(range, entry);
      if (revision === undefined) throw new EtcdError("unknown", "mutex: session is expired");
      return { header: context.header(revision), key: entry.key };
    });
  },

  Unlock(context, call, { key }) {
    respondWith(context, call.request, async (queue) => ({ header: context.header(await queue.delete(key)) }));
  },

  Campaign(context, call, request) {
    const range = queueToJoin(call, request.name);
    respondWith(context, call.request, (queue) => campaign(context, queue, range, request));
  },

  Proclaim(context, call, { leader, value }) {
    const entry = entryOf(leader);
    respondWith(context, call.request, async (queue) => {
      const revision = await queue.update(entry, leader?.lease ?? 0n, value);
      if (revision === undefined) throw notLeader();
      return { header: context.header(revision) };
    });
  },

  Resign(context, call, { leader }) {
    const entry = entryOf(leader);
    respondWith(context, call.request, async (queue) => ({ header: context.header(await queue.leave(entry)) }));
  },

  Leader(context, call, { name }) {
    respondWith(context, call.request, async (queue) => {
      const { revision, value: leader } = await queue.first(waiterRange(name));
      if (leader === undefined) throw new EtcdError("unknown", "election: no leader");
      return leaderResponse(context, revision, leader);
    });
  },

  Observe(context, { request: stream }, { name }) {
    observe(context, stream, waiterRange(name)).catch((error: unknown) => stream.fail(error));
  },
};

function respondWith<Response>(
  context: EtcdContext,
  rpc: Rpc<Response>,
  run: (queue: WaiterQueue) => Promise<NoInfer<Response>>,
): void {
  run(new WaiterQueue(context, rpc))
    .then((response) => rpc.respond(response))
    .catch((error: unknown) => rpc.fail(error));
}

/** Checks first that the caller may read the queue: otherwise it would leave a key that blocks the others. */
function queueToJoin(call: Call, name: Uint8Array): KeyRange {
  const range = waiterRange(name);
  call.authorize({ kind: "read", range });
  return range;
}

async function campaign(
  context: EtcdContext,
  queue: WaiterQueue,
  range: KeyRange,
  { name, lease, value }: RequestOf<"Campaign">,
): Promise<ResponseOf<"Campaign">> {
  const entry = await queue.join(range, lease, value);
  const isCurrent = Buffer.compare(entry.value, value) === 0;
  if (!isCurrent && (await queue.update(entry, lease, value)) === undefined) throw notLeader();
  if ((await queue.untilFirst(range, entry)) === undefined) throw notLeader();
  const leader = { name, key: entry.key, rev: entry.createRevision, lease: entry.leaseId };
  return { header: context.header(entry.revision), leader };
}

/** Sends the leader, each value that it proclaims, then the next leader. It ends only by throwing. */
async function observe(context: EtcdContext, stream: StreamCall<"Observe">["request"], range: KeyRange): Promise<void> {
  const queue = new WaiterQueue(context, stream);
  let sentRevision = 0;
  for (;;) {
    let { revision, value: leader } = await queue.first(range);
    for (;;) {
      if (leader !== undefined && leader.modRevision !== sentRevision) {
        sentRevision = leader.modRevision;
        await sendPaced(stream, leaderResponse(context, revision, leader), context.service.clock);
      }
      const watched = leader === undefined ? { range, key: null } : watchedKey(leader.key);
      const change = await queue.steps.nextChange([watched], revision);
      if (change === undefined || change.record === null) break;
      revision = change.revision;
      leader = { key: change.key, ...change.record };
    }
  }
}

function leaderResponse(context: EtcdContext, revision: number, item: KeyItem): ResponseOf<"Leader"> {
  return { header: context.header(revision), kv: keyValueOf(item.key, item) };
}

function entryOf(leader: Decoded<"LeaderKey"> | undefined): WaiterEntry {
  if (leader === undefined) throw new EtcdError("unknown", '"leader" field must be provided');
  // No key has a negative revision, or the largest one, and a command cannot hold a negative one.
  return { key: leader.key, createRevision: leader.rev < 0 ? Number.MAX_SAFE_INTEGER : leader.rev };
}

function notLeader(): EtcdError {
  return new EtcdError("unknown", "election: not leader");
}
