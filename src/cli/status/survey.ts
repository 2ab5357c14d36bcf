/**
 * @module
 * Asks every endpoint for its status, and collects the cluster's alarms and the other members' statuses.
 */

import { isLoopback } from "../../base/address/address.ts";
import { BalsaError } from "../../base/errors/balsa-error.ts";
import type { JsonObject } from "../../base/json/object.ts";
import type { BalsaClient } from "../../client/balsa-client.ts";
import { expectJson } from "../../client/call/cluster-link.ts";
import { internalsOf } from "../../client/internals.ts";
import { fieldsOf } from "../../cluster/options/expectation.ts";
import type { Flags } from "../args/resolve.ts";
import { openClient } from "../io/open-client.ts";
import type { EndpointStatus } from "../io/print.ts";

export interface Survey {
  readonly responses: readonly EndpointStatus[];
  readonly failures: readonly { readonly endpoint: URL; readonly error: BalsaError }[];
}

export interface Problem {
  readonly kind: string;
  readonly nodes: readonly string[];
  readonly detail: string;
  /** What to do; null if `detail` says so. */
  readonly advice: string | null;
}

export interface Alarms {
  readonly alarms: readonly Problem[];
  /** Says why alarms may be missing. */
  readonly gap: string | undefined;
}

export interface Statuses {
  /** Each node's, once. */
  readonly statuses: readonly JsonObject[];
  readonly missing: readonly MissingStatus[];
}

/** A member whose status is unknown. */
export interface MissingStatus {
  readonly id: string;
  /** Why an endpoint could not fetch it, unless the member is just stopped or silent. */
  readonly failure: string | undefined;
}

/** The leader and the other members are asked in addition to the endpoints, and must not delay the command much. */
const extraTimeoutMs = 2_000;

/** For the kinds whose detail does not say what to do. */
const adviceByKind: ReadonlyMap<string, string> = new Map([
  [
    "storage-full",
    "free space on these disks, or enlarge them. Or delete keys, and run balsa compact with the current revision",
  ],
  [
    "state-mismatch",
    "restart these nodes, one at a time: a restart checks a node's state. If the alarm stays and one member differs, " +
      "it is wrong; if all differ, the leader is (run balsa member transfer first). " +
      "Give the wrong node an empty directory. With fixed members, also run: balsa member replace ID",
  ],
]);

export async function survey(client: BalsaClient): Promise<Survey> {
  const results = await Promise.all(
    client.endpoints.map(async (endpoint) => ({ endpoint, result: await orError(client.status(endpoint)) })),
  );
  return {
    responses: results.flatMap(({ endpoint, result }) =>
      result instanceof BalsaError ? [] : [{ endpoint, status: result }],
    ),
    failures: results.flatMap(({ endpoint, result }) =>
      result instanceof BalsaError ? [{ endpoint, error: result }] : [],
    ),
  };
}

/** Resolves with a BalsaError instead of rejecting with it. */
export async function orError<T>(call: Promise<T>): Promise<T | BalsaError> {
  try {
    return await call;
  } catch (cause) {
    if (cause instanceof BalsaError) return cause;
    throw cause;
  }
}

/** An endpoint fetches the statuses of the other members, as far as it can. */
export async function collectStatuses(client: BalsaClient, { responses }: Survey): Promise<Statuses> {
  const byNode = new Map(responses.map(({ status }) => [nodeKeyOf(status), status]));
  const relay = responses.find(({ status: { clusterId, members } }) =>
    objectsIn(members).some(({ id }) => !byNode.has(nodeKeyOf({ clusterId, id }))),
  );
  if (relay === undefined) return { statuses: [...byNode.values()], missing: [] };
  const { link } = internalsOf(client);
  const all = await orError(
    link.getAt(relay.endpoint, "/cluster/status", { timeoutMs: extraTimeoutMs }).then(expectJson),
  );
  const reports = all instanceof BalsaError ? [] : objectsIn(all["members"]);
  const relayed = objectsIn(reports.map(({ status }) => status));
  const { clusterId, members } = relay.status;
  const missing = objectsIn(members)
    .filter(({ id }) => !byNode.has(nodeKeyOf({ clusterId, id })) && !relayed.some((status) => status["id"] === id))
    .map(({ id }): MissingStatus => {
      const { kind, detail } = fieldsOf(reports.find((report) => report["id"] === id)?.["error"]);
      return { id: String(id), failure: kind === "failed" ? String(detail) : undefined };
    });
  return { statuses: [...byNode.values(), ...relayed.filter((status) => !byNode.has(nodeKeyOf(status)))], missing };
}

function nodeKeyOf({ clusterId, id }: JsonObject): string {
  return JSON.stringify([clusterId, id]);
}

function objectsIn(list: unknown): readonly JsonObject[] {
  return Array.isArray(list) ? list.filter((one) => typeof one === "object" && one !== null) : [];
}

/** Most alarms exist only at the leader, so it is asked too if it is not among the endpoints. */
export async function collectAlarms({ responses, failures }: Survey, flags: Flags): Promise<Alarms> {
  const statuses = responses.map(({ status }) => status);
  const follower = responses.find(({ status }) => fieldsOf(status["leader"])["id"] !== undefined);
  if (follower === undefined || statuses.some(({ role }) => role === "leader"))
    return { alarms: alarmsIn(statuses), gap: undefined };
  const url = leaderUrlOf(follower);
  const isUntried = url !== undefined && !failures.some(({ endpoint }) => isSameAddress(endpoint, url.host));
  const leader = isUntried ? await statusAt(url, flags) : undefined;
  if (leader !== undefined && leader["clusterId"] === follower.status["clusterId"])
    return { alarms: alarmsIn([leader, ...statuses]), gap: undefined };
  const { id } = fieldsOf(follower.status["leader"]);
  const gap = `alarms may be missing: most are known only to the leader, ${String(id)}. Have it among --endpoints`;
  return { alarms: alarmsIn(statuses), gap };
}

/**
 * Undefined if the credentials must not go there. Behind a proxy or a forwarded port, the members' own addresses may
 * belong to other servers. And a token that was meant for loopback must not cross the network without TLS.
 */
export function leaderUrlOf({ endpoint, status }: EndpointStatus): URL | undefined {
  const { httpAddr } = fieldsOf(status["leader"]);
  const text = typeof httpAddr === "string" ? `${endpoint.protocol}//${httpAddr}` : "";
  if (!isSameAddress(endpoint, String(status["httpAddr"])) || !URL.canParse(text)) return undefined;
  const url = new URL(text);
  return endpoint.protocol === "http:" && isLoopbackUrl(endpoint) && !isLoopbackUrl(url) ? undefined : url;
}

/** Whether the endpoint is the `host:port` of a member. */
export function isSameAddress(endpoint: URL, httpAddr: string): boolean {
  const text = `${endpoint.protocol}//${httpAddr}`;
  if (endpoint.pathname !== "/" || !URL.canParse(text)) return false;
  const [one, other] = [endpoint, new URL(text)].map(({ host }) => host.replace(/^localhost(?=:|$)/, "127.0.0.1"));
  return one === other;
}

function isLoopbackUrl({ hostname }: URL): boolean {
  return isLoopback(hostname.replace(/^\[|\]$/g, ""));
}

async function statusAt(url: URL, flags: Flags): Promise<JsonObject | undefined> {
  await using client = await openClient({ ...flags, endpoints: [url.href] });
  const status = await orError(client.status(url, { timeoutMs: extraTimeoutMs }));
  return status instanceof BalsaError ? undefined : status;
}

/** Several nodes may report the same alarm. It is listed once. */
function alarmsIn(statuses: readonly JsonObject[]): readonly Problem[] {
  const all = statuses.flatMap(({ alarms }) => (Array.isArray(alarms) ? alarms.map(alarmOf) : []));
  return [...new Map(all.map((alarm) => [JSON.stringify([alarm.kind, alarm.nodes]), alarm])).values()];
}

function alarmOf(value: unknown): Problem {
  const { kind, nodes, detail = "" } = fieldsOf(value);
  return {
    kind: String(kind),
    nodes: Array.isArray(nodes) ? nodes.map(String) : [],
    detail: String(detail),
    advice: adviceByKind.get(String(kind)) ?? null,
  };
}
