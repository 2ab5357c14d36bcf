/**
 * @module
 * Every kind of request and the principals that may send it, including authorization bypasses known from other stores.
 */

import { randomBytes } from "node:crypto";
import { requestStatus } from "../../stage/http-call.ts";

/** Two more callers are tried: `nobody` has no token, and `stranger` has one that the cluster did not issue. */
export const principals = {
  reader: ["--read", "a/"],
  writer: ["--write", "a/"],
  observer: ["--observe"],
  root: ["--admin"],
} as const;

type Principal = keyof typeof principals;

export interface Operation {
  readonly what: string;
  readonly method?: "GET" | "PUT" | "POST" | "DELETE" | "PATCH";
  readonly path: string;
  readonly body?: unknown;
  readonly headers?: Readonly<Record<string, string>>;
  /** The principals that are allowed. `root` always is. */
  readonly may: readonly Exclude<Principal, "root">[] | "anybody";
}

/** `lease` is the id of a lease with a key under b/. */
export function operationsWith(lease: string): readonly Operation[] {
  const nested = (operation: unknown): unknown => ({ then: [{ txn: { if: [], then: [operation] } }] });
  return [
    { what: "liveness", path: "/livez", may: "anybody" },
    { what: "readiness", path: "/readyz", may: "anybody" },
    { what: "a key", path: "/key/a/1", may: ["reader"] },
    { what: "a key that does not exist", path: "/key/a/none", may: ["reader"] },
    { what: "a key under another prefix", path: "/key/b/1", may: [] },
    { what: "one that does not exist there", path: "/key/b/none", may: [] },
    { what: "an old revision of it", path: "/key/b/1?revision=1", may: [] },
    { what: "a stale read of it", path: "/key/b/1?level=stale", may: [] },
    { what: "a redirect to it", path: "/key/b/1?redirect", may: [] },
    { what: "a condition on it", path: "/key/b/1", headers: { "if-none-match": '"1"' }, may: [] },
    { what: "a write", method: "PUT", path: "/key/a/1", body: "1", may: ["writer"] },
    { what: "a write under another prefix", method: "PUT", path: "/key/b/1", body: "1", may: [] },
    { what: "a write of several keys", method: "POST", path: "/key", body: { "a/1": "1" }, may: ["writer"] },
    { what: "one of them elsewhere", method: "POST", path: "/key", body: { "a/1": "1", "b/1": "1" }, may: [] },
    { what: "a delete", method: "DELETE", path: "/key/a/2", may: ["writer"] },
    { what: "a delete of a range", method: "DELETE", path: "/keys?prefix=a/2", may: ["writer"] },
    { what: "a delete of a wider range", method: "DELETE", path: "/keys?start=a/&end=b", may: [] },
    { what: "a listing", path: "/keys?prefix=a/", may: ["reader"] },
    { what: "a wider listing", path: "/keys?prefix=a", may: [] },
    { what: "a listing of everything", path: "/keys", may: [] },
    { what: "a read in a transaction", ...txn({ then: [{ get: { key: "a/1" } }] }), may: ["reader"] },
    { what: "a read deep in a transaction", ...txn(nested({ get: { key: "b/1" } })), may: [] },
    { what: "a write deep in a transaction", ...txn(nested({ put: { key: "b/1", value: "1" } })), may: [] },
    {
      what: "a branch that is not taken",
      ...txn({ if: [], then: [], else: [{ range: { prefix: "b/" } }] }),
      may: [],
    },
    {
      what: "a comparison in a transaction",
      ...txn({ if: [{ key: "b/1", target: "value", op: "=", operand: "1" }], then: [{ get: { key: "a/1" } }] }),
      may: [],
    },
    { what: "a watch", path: "/watch?prefix=a/", may: ["reader"] },
    { what: "a watch with earlier values", path: "/watch?prefix=b/&prev=true", may: [] },
    { what: "a wider watch", path: "/watch?prefix=", may: [] },
    { what: "a new lease", method: "POST", path: "/lease", body: { ttl: "30s" }, may: ["writer"] },
    { what: "a lease with others' keys", path: `/lease/${lease}`, may: [] },
    { what: "all leases", path: "/lease", may: [] },
    { what: "a renewal of that lease", method: "POST", path: `/lease/${lease}/keepalive`, may: [] },
    { what: "a key tied to that lease", method: "PUT", path: `/key/a/3?lease=${lease}`, body: "1", may: [] },
    { what: "status", path: "/status", may: ["observer"] },
    { what: "metrics", path: "/metrics", may: ["observer"] },
    { what: "members", path: "/cluster/members", may: ["observer"] },
    { what: "a removal of a member", method: "DELETE", path: "/cluster/members/none", may: [] },
    { what: "a transfer of leadership", method: "POST", path: "/cluster/transfer", body: { to: "none" }, may: [] },
    { what: "a compaction", method: "POST", path: "/compact", body: { revision: 1 }, may: [] },
    { what: "a backup", path: "/snapshot", may: [] },
    {
      what: "a new cache group",
      method: "PUT",
      path: "/cache/doors",
      body: { source: { store: { prefix: "b/" } } },
      may: [],
    },
    { what: "a cached value", path: "/_geecache/doors/1", may: [] },
    { what: "tokens", path: "/token", may: [] },
    { what: "a new token", method: "POST", path: "/token", body: { name: "root", admin: true }, may: [] },
    { what: "a revocation", method: "DELETE", path: "/token/none", may: [] },
    // Must be last, because it revokes the lease.
    { what: "an end of that lease", method: "DELETE", path: `/lease/${lease}`, may: [] },
  ];
}

function txn(body: unknown): Pick<Operation, "method" | "path" | "body"> {
  return { method: "POST", path: "/txn", body };
}

export interface Attempt {
  readonly operation: Operation;
  readonly by: string;
  readonly wanted: string;
  readonly got: string;
}

/**
 * Sends the operation to one node as each caller. `root` goes last, because it may delete what the others must be
 * denied.
 */
export async function tryAll(
  operation: Operation,
  { host, ca, tokens }: { readonly host: string; readonly ca: Buffer; readonly tokens: ReadonlyMap<string, string> },
): Promise<readonly Attempt[]> {
  const { method = "GET", path, body, headers } = operation;
  const text = body === undefined || typeof body === "string" ? body : JSON.stringify(body);
  const attempts: Attempt[] = [];
  const known = [...tokens].toSorted(([one], [other]) => Number(one === "root") - Number(other === "root"));
  const callers = [["nobody", undefined], ["stranger", unknownToken(tokens)], ...known] as const;
  for (const [by, token] of callers) {
    const authorization = token === undefined ? {} : { authorization: `Bearer ${token}` };
    const options = { method, ca, headers: { ...headers, ...authorization }, timeout: 10_000 };
    const status = await requestStatus(`https://${host}${path}`, options, text);
    attempts.push({ operation, by, wanted: wantedOf(operation, by), got: decisionOf(status) });
  }
  return attempts;
}

/** A well-formed token, so that only the cluster's lookup can reject it. */
function unknownToken(tokens: ReadonlyMap<string, string>): string {
  const known = tokens.get("root") ?? "";
  const random = randomBytes(64).toString("base64url");
  return known.slice(0, -20) + random.slice(0, 20);
}

function wantedOf({ may }: Operation, by: string): string {
  if (may === "anybody" || by === "root") return "allowed";
  if (by === "nobody" || by === "stranger") return "401";
  return (may as readonly string[]).includes(by) ? "allowed" : "403";
}

/** An authorized request may still fail with 404, 409 or 410. */
function decisionOf(status: number): string {
  return (status >= 200 && status < 400) || [404, 409, 410].includes(status) ? "allowed" : String(status);
}
