/**
 * @module
 * All paths that there are, and who answers each. Paths are compared raw: nothing is normalised.
 */

import type { IncomingMessage } from "node:http";
import type { Right } from "../service/auth/access.ts";
import type { Exchange } from "./exchange/exchange.ts";
import type { Subjects } from "./handlers.ts";

/** In the order in which `knownMethods` names them. */
const routeMethods = ["GET", "PUT", "DELETE", "POST", "PATCH"] as const;

type Method = (typeof routeMethods)[number];

/** Where a request was sent. */
export interface Target {
  readonly path: string;
  /** What follows the `?`. */
  readonly query: string;
  /** What stands for `:id` in the path, as it was sent; empty where the path has none. */
  readonly id: string;
}

export type Handler = (subjects: Subjects, exchange: Exchange, target: Target) => void;

/** A handler, and the right that a request needs to come to it. */
export interface Endpoint {
  readonly right: Right;
  readonly answer: Handler;
}

/** For everybody. */
function open(answer: Handler): Endpoint {
  return { right: "none", answer };
}

/** For who may see how the node and its cluster are. */
function observe(answer: Handler): Endpoint {
  return { right: "observe", answer };
}

function admin(answer: Handler): Endpoint {
  return { right: "admin", answer };
}

/** The request is judged once it is decoded (`Access.require`): until then nothing is answered to a token. */
function data(answer: Handler): Endpoint {
  return { right: "data", answer };
}

interface RouteEntry {
  /** Who takes GET takes HEAD. */
  readonly methods: Readonly<Partial<Record<Method, Endpoint>>>;
  /** Whether reading it says how the node and its cluster are. That is answered even when the node takes nothing else. */
  readonly observes?: true;
}

/** By path. `:id` stands for one segment, and a last `/*` for all that follows, if anything does. */
const table: Readonly<Record<`/${string}`, RouteEntry>> = {
  "/key/*": {
    methods: {
      GET: data(({ keyReads }, exchange, { path, query }) => keyReads.onRequest(exchange, path, query)),
      PUT: data(({ keyWrites }, exchange, { path, query }) => keyWrites.onKey(exchange, "PUT", path, query)),
      DELETE: data(({ keyWrites }, exchange, { path, query }) => keyWrites.onKey(exchange, "DELETE", path, query)),
    },
  },
  "/key": {
    methods: { POST: data(({ keyWrites }, exchange, { query }) => keyWrites.onPairs(exchange, query)) },
  },
  "/keys": {
    methods: {
      GET: data(({ keyLists }, exchange, { query }) => keyLists.onRequest(exchange, query)),
      DELETE: data(({ keyWrites }, exchange, { query }) => keyWrites.onDeleteRange(exchange, query)),
    },
  },
  "/txn": {
    methods: { POST: data(({ transactions }, exchange, { query }) => transactions.onRequest(exchange, query)) },
  },
  "/compact": {
    methods: { POST: admin(({ keyWrites }, exchange, { query }) => keyWrites.onCompact(exchange, query)) },
  },
  "/lease": {
    methods: {
      GET: data(({ leases }, exchange, { query }) => leases.onList(exchange, query)),
      POST: data(({ leases }, exchange, { query }) => leases.onGrant(exchange, query)),
    },
  },
  "/lease/:id": {
    methods: {
      GET: data(({ leases }, exchange, { id, query }) => leases.onGet(exchange, id, query)),
      DELETE: data(({ leases }, exchange, { id, query }) => leases.onRevoke(exchange, id, query)),
    },
  },
  "/lease/:id/keepalive": {
    methods: { POST: data(({ leases }, exchange, { id, query }) => leases.onKeepAlive(exchange, id, query)) },
  },
  "/session": {
    methods: { POST: data(({ writeSessions }, exchange, { query }) => writeSessions.onOpen(exchange, query)) },
  },
  "/watch": {
    methods: { GET: data(({ watches }, exchange, { query }) => watches.onRequest(exchange, query)) },
  },
  "/join": {
    methods: { POST: admin(({ members }, exchange, { query }) => members.onJoin(exchange, query)) },
  },
  "/remove": {
    methods: { POST: admin(({ members }, exchange, { query }) => members.onRemove(exchange, query)) },
  },
  "/cluster/members": {
    methods: {
      GET: observe(({ members }, exchange, { query }) => members.onList(exchange, query)),
      POST: admin(({ members }, exchange, { query }) => members.onCreate(exchange, query)),
    },
    observes: true,
  },
  "/cluster/members/:id": {
    methods: {
      PATCH: admin(({ members }, exchange, { id, query }) => members.onUpdate(exchange, id, query)),
      DELETE: admin(({ members }, exchange, { id, query }) => members.onDelete(exchange, id, query)),
    },
  },
  "/cluster/members/:id/promote": {
    methods: { POST: admin(({ members }, exchange, { id, query }) => members.onPromote(exchange, id, query)) },
  },
  "/cluster/transfer": {
    methods: { POST: admin(({ members }, exchange, { query }) => members.onTransfer(exchange, query)) },
  },
  "/status": {
    methods: { GET: observe(({ node }, exchange, { query }) => node.onStatus(exchange, query)) },
    observes: true,
  },
  "/livez": {
    methods: { GET: open(({ node }, exchange, { query }) => node.onLive(exchange, query)) },
    observes: true,
  },
  "/readyz": {
    methods: { GET: open(({ node }, exchange, { query }) => node.onReady(exchange, query)) },
    observes: true,
  },
  "/metrics": {
    methods: { GET: observe(({ node }, exchange, { query }) => node.onMetrics(exchange, query)) },
    observes: true,
  },
  "/snapshot": {
    methods: { GET: admin(({ backups }, exchange, { query }) => backups.onRequest(exchange, query)) },
  },
  "/token": {
    methods: {
      GET: admin(({ tokens }, exchange, { query }) => tokens.onList(exchange, query)),
      POST: admin(({ tokens }, exchange, { query }) => tokens.onCreate(exchange, query)),
    },
  },
  "/token/:id": {
    methods: { DELETE: admin(({ tokens }, exchange, { id, query }) => tokens.onRevoke(exchange, id, query)) },
  },
  "/_geecache/*": {
    methods: {
      GET: data(({ caches }, exchange, { path, query }) => caches.onGet(exchange, path, query)),
      DELETE: data(({ caches }, exchange, { path, query }) => caches.onForget(exchange, path, query)),
    },
  },
  "/cache": {
    methods: { GET: observe(({ caches }, exchange, { query }) => caches.onList(exchange, query)) },
  },
  "/cache/:id": {
    methods: {
      GET: observe(({ caches }, exchange, { id, query }) => caches.onShow(exchange, id, query)),
      PUT: admin(({ groupWrites }, exchange, { id, query }) => groupWrites.onPut(exchange, id, query)),
      DELETE: admin(({ groupWrites }, exchange, { id, query }) => groupWrites.onDelete(exchange, id, query)),
    },
  },
};

export interface Route {
  /** By the method as it was sent. */
  readonly endpoints: ReadonlyMap<string, Endpoint>;
  readonly observes: boolean;
}

interface Subtree {
  /** Ends with a slash. */
  readonly prefix: string;
  readonly found: Found;
}

interface Pattern {
  readonly form: RegExp;
  readonly route: Route;
}

/** Every way into the node: for the test that tries each with each kind of token. */
export function everyEndpoint(): readonly { readonly path: string; readonly method: string; readonly right: Right }[] {
  return Object.entries(table).flatMap(([path, { methods }]) =>
    Object.entries(methods).map(([method, { right }]) => ({ path, method, right })),
  );
}

const byPath = new Map<string, Route>();
const subtrees: Subtree[] = [];
const patterns: Pattern[] = [];
for (const [path, { methods, observes = false }] of Object.entries(table)) {
  const endpoints = new Map(
    Object.entries(methods).flatMap(([method, endpoint]) => withHead(method).map((each) => [each, endpoint] as const)),
  );
  const route: Route = { endpoints, observes };
  if (path.includes(":id")) patterns.push({ form: new RegExp(`^${path.replace(":id", "([^/]+)")}$`), route });
  else if (path.endsWith("/*")) addSubtree(path.slice(0, -2), route);
  else byPath.set(path, route);
}

function withHead(method: string): readonly string[] {
  return method === "GET" ? [method, "HEAD"] : [method];
}

/** Its root belongs to it, unless that has an entry of its own. */
function addSubtree(root: string, route: Route): void {
  subtrees.push({ prefix: `${root}/`, found: { route, id: "" } });
  if (!Object.hasOwn(table, root)) byPath.set(root, route);
}

/** What any path takes, for a request whose path was not read. */
export const knownMethods: string = routeMethods.flatMap(withHead).join(", ");

export interface Found {
  readonly route: Route;
  readonly id: string;
}

/** `path` is what stands before the `?`. Undefined where there is nothing. */
export function findRoute(path: string): Found | undefined {
  for (const { prefix, found } of subtrees) if (path.startsWith(prefix)) return found;
  const route = byPath.get(path);
  if (route !== undefined) return { route, id: "" };
  for (const { form, route: named } of patterns) {
    const id = form.exec(path)?.[1];
    if (id !== undefined) return { route: named, id };
  }
  return undefined;
}

export function isObservation({ method = "", url = "" }: Pick<IncomingMessage, "method" | "url">): boolean {
  const [path = ""] = url.split("?", 1);
  return (method === "GET" || method === "HEAD") && findRoute(path)?.route.observes === true;
}
