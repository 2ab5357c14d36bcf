/**
 * @module
 * A minimal in-memory store behind one fake node, enough for locks and elections: keys with leases, key listings, and
 * watches of deletes.
 */

import type { ServerResponse } from "node:http";
import { type FakeNode, problem, type RecordedRequest, respondJson, startFakeNode } from "./fake-node.ts";

export interface Stored {
  readonly value: string;
  readonly createRevision: number;
  readonly modRevision: number;
  readonly lease: string | null;
}

export class FakeStore {
  readonly keys: Map<string, Stored> = new Map();
  readonly leases: Set<string> = new Set();
  /** The watched keys and prefixes, in order. */
  readonly watched: string[] = [];
  /** While true, keep-alives get 503. */
  rejectsKeepAlives = false;
  #revision = 1;
  #granted = 0;
  readonly #deleted: { readonly key: string; readonly id: string }[] = [];
  readonly #watchers = new Set<{ covers(key: string): boolean; readonly response: ServerResponse }>();

  get openWatches(): number {
    return this.#watchers.size;
  }

  async start(): Promise<FakeNode> {
    return await startFakeNode((requested, response) => this.#respond(requested, response));
  }

  /** Revokes a lease and deletes its keys. */
  revokeLease(id: string): void {
    this.leases.delete(id);
    this.#revision += 1;
    for (const [key, { lease }] of this.keys) if (lease === id) this.#delete(key);
  }

  /** Deletes keys in one revision, regardless of their leases, as an operator would. */
  deleteKey(...keys: readonly string[]): void {
    this.#revision += 1;
    for (const [at, key] of keys.entries()) this.#delete(key, at < keys.length - 1 ? `.${at + 1}` : "");
  }

  #delete(key: string, ordinal = ""): void {
    this.keys.delete(key);
    const id = `${this.#revision}${ordinal}`;
    this.#deleted.push({ key, id });
    for (const watcher of this.#watchers) if (watcher.covers(key)) sendEvent(watcher.response, key, id);
  }

  #respond(requested: RecordedRequest, response: ServerResponse): void {
    const { method } = requested;
    const url = new URL(requested.path, "http://fake");
    const [, family = "", ...rest] = url.pathname.split("/");
    if (family === "key" && method === "PUT")
      return this.#put(rest.map(decodeURIComponent).join("/"), url, requested, response);
    if (family === "keys") return this.#list(url.searchParams.get("prefix") ?? "", requested, response);
    if (family === "watch") return this.#watch(url.searchParams, requested, response);
    if (family === "lease") return this.#lease(method, rest, response);
    problem(response, 404, "ROUTE_NOT_FOUND", "not-applied");
  }

  #put(key: string, url: URL, { headers, body }: RecordedRequest, response: ServerResponse): void {
    const lease = url.searchParams.get("lease");
    const present = this.keys.get(key);
    if (lease !== null && !this.leases.has(lease)) return problem(response, 404, "LEASE_NOT_FOUND", "not-applied");
    const wanted = headers["if-match"];
    if (
      (headers["if-none-match"] === "*" && present !== undefined) ||
      (wanted !== undefined && wanted !== `"${present?.modRevision}"`)
    )
      return problem(response, 412, "PRECONDITION_FAILED", "not-applied");
    const modRevision = ++this.#revision;
    const createRevision = present?.createRevision ?? modRevision;
    this.keys.set(key, { value: Buffer.from(body).toString(), createRevision, modRevision, lease });
    response.writeHead(204, { etag: `"${modRevision}"`, "balsa-revision": String(this.#revision) }).end();
  }

  #list(prefix: string, { headers }: RecordedRequest, response: ServerResponse): void {
    const items = [...this.keys]
      .filter(([key]) => key.startsWith(prefix))
      .sort(([one], [other]) => (one < other ? -1 : 1))
      .map(([key, stored]) => ({ key, version: 1, ...stored }));
    if (headers.accept !== "application/x-ndjson")
      return respondJson(response, 200, { revision: this.#revision, items }, this.#revision);
    response.writeHead(200, { "balsa-revision": String(this.#revision) });
    response.end(items.map((item) => `${JSON.stringify(item)}\n`).join(""));
  }

  #watch(query: URLSearchParams, { headers }: RecordedRequest, response: ServerResponse): void {
    const target = query.get("key") ?? query.get("prefix") ?? "";
    const covers = (key: string): boolean => (query.has("key") ? key === target : key.startsWith(target));
    this.watched.push(target);
    response.writeHead(200, { "content-type": "text/event-stream", "balsa-revision": String(this.#revision) });
    response.flushHeaders();
    const since = Number(headers["last-event-id"]);
    for (const past of this.#deleted)
      if (covers(past.key) && Number.parseInt(past.id, 10) > since) sendEvent(response, past.key, past.id);
    const watcher = { covers, response };
    this.#watchers.add(watcher);
    response.on("close", () => this.#watchers.delete(watcher));
  }

  #lease(method: string, [id = "", what]: readonly string[], response: ServerResponse): void {
    if (id === "") {
      const granted = String(++this.#granted);
      this.leases.add(granted);
      return respondJson(response, 201, { id: granted, ttlMs: 1_000 }, this.#revision);
    }
    if (what === "keepalive" && this.rejectsKeepAlives) return problem(response, 503, "NO_LEADER", "not-applied");
    if (!this.leases.has(id)) return problem(response, 404, "LEASE_NOT_FOUND", "not-applied");
    if (what === "keepalive") return respondJson(response, 200, { id, ttlMs: 1_000 }, this.#revision);
    if (method === "DELETE") this.revokeLease(id);
    response.writeHead(204, { "balsa-revision": String(this.#revision) }).end();
  }
}

function sendEvent(response: ServerResponse, key: string, id: string): void {
  response.write(`id: ${id}\nevent: delete\ndata: ${JSON.stringify({ key })}\n\n`);
}
