/**
 * @module
 * The route table: every path and its handlers. Paths are compared raw, without normalisation.
 */

import type { IncomingMessage } from "node:http";
import type { AccessScope } from "../service/auth/access.ts";
import { getBackup } from "./admin/backups.ts";
import {
  createMember,
  deleteMember,
  getMembers,
  joinMember,
  listEndpoints,
  listStatuses,
  promoteMember,
  removeMember,
  transferLeadership,
  updateMember,
} from "./admin/members.ts";
import {
  getFingerprint,
  getInstance,
  getLiveness,
  getMetrics,
  getReadiness,
  getStatus,
  requestRecovery,
} from "./admin/status.ts";
import { createToken, getIdentity, getUnauthenticated, listTokens, revokeToken } from "./admin/tokens.ts";
import { runBatch } from "./batch/batch.ts";
import { deleteGroup, getGroup, listGroups, putGroup } from "./cache/groups.ts";
import { getCacheValue, invalidateCacheValue } from "./cache/reads.ts";
import { publishMessages, subscribeToMessages } from "./channel/channel.ts";
import { type Context, type ExchangeCall, type Target } from "./context.ts";
import type { Exchange } from "./exchange/exchange.ts";
import { type Method, withHead } from "./exchange/message.ts";
import { parseQuery } from "./exchange/query.ts";
import { getKeyCounts } from "./keys/key-counts.ts";
import { listHistory } from "./keys/key-history.ts";
import { listKeys } from "./keys/key-lists.ts";
import { getKey } from "./keys/key-reads.ts";
import { getLease, grantLease, keepLeaseAlive, listLeases, revokeLease } from "./leases/leases.ts";
import { type ListedEndpoint, openApiDocument } from "./openapi/document.ts";
import { addItem, showItem } from "./queue/items.ts";
import { postWatch, watchKeys } from "./watch/watches.ts";
import { compactHistory, deleteKey, deleteRange, incrementKey, putKey, putKeys } from "./writes/key-writes.ts";
import { openWriteSession } from "./writes/sessions.ts";
import { takeItems } from "./writes/take.ts";
import { runTransaction } from "./writes/transactions.ts";

/** `scope` only decides what is rejected early, and what is audited. The service checks the permissions. */
export interface GuardedEndpoint {
  readonly scope: AccessScope;
  readonly handler: (context: Context, call: ExchangeCall, target: Target) => void;
  /** Whether the handler reads a body. Otherwise the router rejects one. */
  readonly takesBody?: true;
  /** Responds, in place of a 401, to a request that needs credentials and has none. */
  readonly withoutCredentials?: OpenEndpoint["handler"];
}

/** Its requests are not authenticated. Without a call, its handler can use only the probes of the service. */
export interface OpenEndpoint {
  readonly scope: "none";
  readonly handler: (context: Context, exchange: Exchange, query: string) => void;
}

type Endpoint = GuardedEndpoint | OpenEndpoint;

const open = (handler: OpenEndpoint["handler"]): OpenEndpoint => ({ scope: "none", handler });
const observe = (handler: GuardedEndpoint["handler"]): GuardedEndpoint => ({ scope: "observe", handler });
const admin = (handler: GuardedEndpoint["handler"]): GuardedEndpoint => ({ scope: "admin", handler });
const data = (handler: GuardedEndpoint["handler"]): GuardedEndpoint => ({ scope: "data", handler });
const withBody = (endpoint: GuardedEndpoint): GuardedEndpoint => ({ ...endpoint, takesBody: true });

interface RouteEntry {
  /** Every GET route also serves HEAD. */
  readonly methods: Readonly<Partial<Record<Method, Endpoint>>>;
  /**
   * Whether a GET reports the status of the node or its cluster. It is served even when the node is at its connection
   * limit.
   */
  readonly observes?: true;
}

/** Keyed by path. `:id` matches one segment, and a trailing `/*` matches the rest, which may be empty. */
const table: Readonly<Record<`/${string}`, RouteEntry>> = {
  "/key/*": { methods: { GET: data(getKey), PUT: withBody(data(putKey)), DELETE: data(deleteKey) } },
  "/key": { methods: { POST: withBody(data(putKeys)) } },
  "/keys": { methods: { GET: data(listKeys), DELETE: data(deleteRange) } },
  "/count": { methods: { GET: data(getKeyCounts) } },
  "/history": { methods: { GET: data(listHistory) } },
  "/increment/*": { methods: { POST: data(incrementKey) } },
  "/txn": { methods: { POST: withBody(data(runTransaction)) } },
  "/queue/take": { methods: { POST: withBody(data(takeItems)) } },
  "/queue/:id/items": { methods: { GET: data(showItem), POST: withBody(data(addItem)) } },
  "/batch": { methods: { POST: withBody(data(runBatch)) } },
  "/compact": { methods: { POST: withBody(admin(compactHistory)) } },
  "/lease": { methods: { GET: data(listLeases), POST: withBody(data(grantLease)) } },
  "/lease/:id": { methods: { GET: data(getLease), DELETE: data(revokeLease) } },
  "/lease/:id/keepalive": { methods: { POST: data(keepLeaseAlive) } },
  "/session": { methods: { POST: data(openWriteSession) } },
  "/watch": { methods: { GET: data(watchKeys), POST: withBody(data(postWatch)) } },
  "/channel": { methods: { PUT: withBody(data(publishMessages)), POST: withBody(data(subscribeToMessages)) } },
  "/join": { methods: { POST: withBody(admin(joinMember)) } },
  "/remove": { methods: { POST: withBody(admin(removeMember)) } },
  "/cluster/members": { methods: { GET: observe(getMembers), POST: withBody(admin(createMember)) }, observes: true },
  "/cluster/members/:id": { methods: { PATCH: withBody(admin(updateMember)), DELETE: admin(deleteMember) } },
  "/cluster/members/:id/promote": { methods: { POST: admin(promoteMember) } },
  "/cluster/endpoints": { methods: { GET: data(listEndpoints) } },
  "/cluster/status": { methods: { GET: observe(listStatuses) }, observes: true },
  "/cluster/transfer": { methods: { POST: withBody(admin(transferLeadership)) } },
  "/cluster/instance": { methods: { GET: observe(getInstance) }, observes: true },
  "/cluster/recover": { methods: { POST: admin(requestRecovery) } },
  "/cluster/fingerprint": { methods: { GET: open(getFingerprint) }, observes: true },
  "/status": { methods: { GET: observe(getStatus) }, observes: true },
  "/livez": { methods: { GET: open(getLiveness) }, observes: true },
  "/readyz": { methods: { GET: open(getReadiness) }, observes: true },
  "/metrics": { methods: { GET: observe(getMetrics) }, observes: true },
  "/openapi.json": { methods: { GET: open(getOpenApi) } },
  "/snapshot": { methods: { GET: admin(getBackup) } },
  "/token": { methods: { GET: admin(listTokens), POST: withBody(admin(createToken)) } },
  "/token/:id": { methods: { DELETE: admin(revokeToken) } },
  "/whoami": { methods: { GET: { scope: "data", handler: getIdentity, withoutCredentials: getUnauthenticated } } },
  "/_geecache/*": { methods: { GET: data(getCacheValue), DELETE: data(invalidateCacheValue) } },
  "/cache": { methods: { GET: observe(listGroups) } },
  "/cache/:id": { methods: { GET: observe(getGroup), PUT: withBody(admin(putGroup)), DELETE: admin(deleteGroup) } },
};

export interface Route {
  /** Keyed by the request's method. */
  readonly endpoints: ReadonlyMap<string, Endpoint>;
  readonly observes: boolean;
}

interface Subtree {
  /** Ends with a slash. */
  readonly prefix: string;
  readonly found: RouteMatch;
}

interface Pattern {
  readonly pattern: RegExp;
  readonly route: Route;
}

export function everyEndpoint(): readonly ListedEndpoint[] {
  return Object.entries(table).flatMap(([path, { methods }]) =>
    Object.entries(methods).map(([method, { scope }]) => ({ path, method, scope })),
  );
}

function getOpenApi(_context: Context, exchange: Exchange, query: string): void {
  parseQuery(query, []);
  exchange.json(200, openApiDocument(everyEndpoint()));
}

const byPath = new Map<string, Route>();
const subtrees: Subtree[] = [];
const patterns: Pattern[] = [];
for (const [path, { methods, observes = false }] of Object.entries(table)) {
  const endpoints = new Map(
    Object.entries(methods).flatMap(([method, endpoint]) => withHead(method).map((each) => [each, endpoint] as const)),
  );
  const route: Route = { endpoints, observes };
  if (path.includes(":id")) patterns.push({ pattern: new RegExp(`^${path.replace(":id", "([^/]+)")}$`), route });
  else if (path.endsWith("/*")) addSubtree(path.slice(0, -2), route);
  else byPath.set(path, route);
}

/** The subtree includes its root, unless the root has an entry of its own. */
function addSubtree(root: string, route: Route): void {
  subtrees.push({ prefix: `${root}/`, found: { route, id: "" } });
  if (!Object.hasOwn(table, root)) byPath.set(root, route);
}

export interface RouteMatch {
  readonly route: Route;
  readonly id: string;
}

/** `path` excludes the query. Returns undefined if no route matches. */
export function findRoute(path: string): RouteMatch | undefined {
  for (const { prefix, found } of subtrees) if (path.startsWith(prefix)) return found;
  const route = byPath.get(path);
  if (route !== undefined) return { route, id: "" };
  for (const { pattern, route: named } of patterns) {
    const id = pattern.exec(path)?.[1];
    if (id !== undefined) return { route: named, id };
  }
  return undefined;
}

export function isObservation({ method = "", url = "" }: Pick<IncomingMessage, "method" | "url">): boolean {
  const [path = ""] = url.split("?", 1);
  return (method === "GET" || method === "HEAD") && findRoute(path)?.route.observes === true;
}
