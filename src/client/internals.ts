/**
 * @module
 * Gives the code that is built on a client, such as adapters and `auto`, its internals without a public member.
 */

import { systemClock } from "../base/async/clock.ts";
import { type RunInContext, untraced } from "../base/async/context.ts";
import { formatValue } from "../base/errors/format-value.ts";
import { ClusterClock } from "./call/cluster-clock.ts";
import type { ClusterLink } from "./call/cluster-link.ts";
import type { ChannelContext } from "./recipes/channel/channel.ts";
import { badRequest } from "./support/call-error.ts";

export interface ClientInternals extends ChannelContext {
  readonly link: ClusterLink;
}

const byClient = new WeakMap<object, ClientInternals>();

export function setInternalsOf(client: object, internals: ClientInternals): void {
  byClient.set(client, internals);
}

/** For a public function that takes a client. Throws a BalsaError `BAD_REQUEST`. */
export function checkOwnClient(client: unknown): void {
  if (typeof client !== "object" || client === null || !byClient.has(client))
    throw badRequest(`the client is ${formatValue(client)}, and has to be a client from the same copy of Balsa`);
}

export function internalsOf(client: object): ClientInternals {
  const internals = byClient.get(client);
  if (internals === undefined) throw badRequest("the client has to come from the same copy of Balsa as the adapter");
  return internals;
}

/** The client's corrected clock, or the system's for an object that is no client, such as a test double. */
export function clockOf(client: object): ClusterClock {
  return byClient.get(client)?.link.clusterClock ?? new ClusterClock(systemClock);
}

/** Whether the client's repeated gets come from memory now. */
export function hasReadCache(client: object): boolean {
  return byClient.get(client)?.link.readCache !== undefined;
}

/** Runs the client's shared work. A test double has no context of its own. */
export function detachedOf(client: object): RunInContext {
  return byClient.get(client)?.link.detached ?? untraced;
}
