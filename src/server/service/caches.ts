/**
 * @module
 * Operations on cache groups: reading and invalidating values, and creating, describing and deleting groups.
 */

import type { IngressRequest } from "../../actors/ingress/request.ts";
import { isAllowedOrigin } from "../../base/cache/group-rules.ts";
import { BalsaError } from "../../base/errors/balsa-error.ts";
import { environmentProxy } from "../../base/http/environment-proxy.ts";
import type { PortTls, TlsPortName } from "../../base/tls/mode.ts";
import type { MetadataChange } from "../../kv/metadata.ts";
import { rangeOfKey } from "../../kv/permission.ts";
import type { CacheGroup, CacheResponse, PeerRequest } from "../cache/group.ts";
import { type GroupSettings, groupObject } from "../cache/group-settings.ts";
import { CacheGroups, type GroupEntry, type NamedCounts } from "../cache/groups.ts";
import { keyBytes } from "../cache/key.ts";
import { originForbidden } from "../cache/origin-source.ts";
import { Peers, silenceMs } from "../cache/peers.ts";
import { invalidRequest } from "../parse/fields.ts";
import { HttpCaller } from "../peers/http-call.ts";
import type { Call } from "./auth/access.ts";
import type { Dispatcher, DispatchOptions } from "./dispatcher.ts";
import { errorOfResult } from "./errors.ts";
import { openView } from "./reads.ts";
import type { ServiceRequest } from "./request.ts";

/** Shorter than the time after which another node skips this one. */
const metadataWaitMsMax = silenceMs / 2;

export interface CacheTarget {
  readonly group: string;
  readonly key: string;
  /** Whether another node sent the request. It is then served here, and not passed on. */
  readonly isPeer: boolean;
}

export interface CacheGet extends CacheTarget {
  /** The log index of the group's settings at the peer that sent the request; otherwise 0. */
  readonly groupIndex: number;
}

export interface GroupPut {
  readonly name: string;
  readonly settings: GroupSettings;
  /** Default: no condition. A number is an `index` that `showGroup` has returned. */
  readonly expected?: MetadataChange["expected"];
}

export interface CacheResponder<Request> {
  onValue(request: Request, isPeer: boolean, value: CacheResponse): void;
  /** Called regularly while a peer waits for a slow source, so that it does not mark this node as unreachable. */
  keepAlive(request: Request): void;
}

/** A value from memory that waits for the end of the event-loop iteration. */
interface CacheHit {
  readonly request: ServiceRequest;
  readonly responder: CacheResponder<ServiceRequest>;
  readonly isPeer: boolean;
  readonly value: CacheResponse;
}

export class CacheService {
  readonly #dispatcher: Dispatcher;
  readonly #groups: CacheGroups;
  /** The HTTP client for origins. */
  readonly #caller: HttpCaller;
  readonly #peers: Peers;
  #hits: CacheHit[] = [];

  constructor(dispatcher: Dispatcher) {
    const { backend, options } = dispatcher;
    this.#dispatcher = dispatcher;
    const members = (): ReturnType<typeof backend.members> => backend.members();
    const credentialsOf = (port: TlsPortName): PortTls => backend.credentialsOf(port);
    // Half for origins and half for peers, with TLS or without.
    const connectionsMax = Math.max(1, Math.floor(options.cacheConnectionsMax / 2));
    this.#caller = new HttpCaller(connectionsMax, environmentProxy());
    const warn = (message: string): void => backend.warn(message, {});
    this.#peers = new Peers({ ...options, connectionsMax, members, credentialsOf, warn });
    this.#groups = new CacheGroups({
      ...options,
      metadata: backend.metadata,
      loadFromProgram: (group, key, timeoutMs) => backend.loadFromProgram(group, key, timeoutMs),
      view: () => openView(backend.view()),
      peers: this.#peers,
      caller: this.#caller,
    });
  }

  get counts(): readonly NamedCounts[] {
    return this.#groups.counts;
  }

  stop(): void {
    this.#groups.close();
    this.#peers.close();
    this.#caller.close();
  }

  get<Request extends ServiceRequest>(call: Call<Request>, get: CacheGet, responder: CacheResponder<Request>): void {
    const { request } = call;
    const { key, isPeer, groupIndex } = get;
    if (groupIndex > 0 && !this.#groups.hasApplied(groupIndex))
      return this.#retryGet(call, get, responder, { kind: "settings", index: groupIndex });
    const { group, prefix } = this.#authorizedGroup(call, get);
    const minRevision = request.minRevision();
    if (minRevision > 0 && prefix !== null && (this.#dispatcher.backend.view()?.revision() ?? 0) < minRevision)
      return this.#retryGet(call, get, responder, { kind: "read", stale: true, minRevision, redirect: false });
    const waitMs = request.timeoutMs(Number.POSITIVE_INFINITY);
    const value = group.read({ key, isPeer, authorization: call.forwardedAuthorization, waitMs });
    if (!("value" in value)) return this.#awaitLoad(call, get, responder, value);
    // Responses are batched like those of stale reads: waking the client is the largest cost.
    if (this.#hits.push({ request, responder, isPeer, value }) === 1)
      this.#dispatcher.options.clock.defer(() => this.#sendHits());
  }

  /** Invalidates a key on all nodes. Only a peer can invalidate a whole group, and only on this node. */
  invalidate(call: Call, target: CacheTarget & { readonly isWholeGroup: boolean }, onDone: () => void): void {
    const { group, prefix } = this.#authorizedGroup(call, target);
    if (target.isPeer && target.isWholeGroup) group.invalidateAll();
    else group.invalidate(target.key);
    // A group over the store is never stale on any node, so the others need no invalidation.
    if (target.isPeer || prefix !== null) return onDone();
    const authorization = call.forwardedAuthorization;
    this.#invalidatePeers(group, { group: target.group, key: target.key, authorization }).then(
      (remaining) => {
        if (remaining.length === 0) return onDone();
        const detail = `${remaining.join(", ")} may still have the key: it is invalidated there once they respond`;
        call.request.sendError("TIMEOUT", detail);
      },
      (error: unknown) => this.#dispatcher.fail(call.request, error),
    );
  }

  /** The settings and counters of every group. */
  listGroups(call: Call): readonly object[] {
    call.authorize({ kind: "observe" });
    return this.#groups.descriptions;
  }

  /** `index` is the log index of the group's settings; 0 for a group of the embedding program. */
  showGroup(call: Call, name: string): { readonly description: object; readonly index: number } {
    call.authorize({ kind: "observe" });
    const description = this.#groups.describe(name);
    if (description === undefined) throw noSuchGroup(name);
    return { description, index: this.#groups.get(name)?.index ?? 0 };
  }

  /** The checks of `putGroup` that need only the name, for a protocol that has not read the settings yet. */
  precheckPutGroup(call: Call, name: string): void {
    call.authorize({ kind: "admin" });
    if (this.#groups.isProgramGroup(name))
      throw invalidRequest(`the values of the group ${name} come from this node's program`);
  }

  putGroup(
    call: Call,
    { name, settings, expected = "any" }: GroupPut,
    options: DispatchOptions,
    onPut: (existed: boolean) => void,
  ): void {
    this.precheckPutGroup(call, name);
    const { source } = settings;
    if (source.kind === "origin" && !isAllowedOrigin(source.url, this.#dispatcher.options.cacheOrigins))
      throw originForbidden(source.url);
    const value = Buffer.from(JSON.stringify(groupObject(settings)));
    this.#writeGroup(call, name, { value, expected }, options, onPut);
  }

  deleteGroup(call: Call, name: string, options: DispatchOptions, onDeleted: () => void): void {
    call.authorize({ kind: "admin" });
    if (this.#groups.isProgramGroup(name)) throw invalidRequest(`the group ${name} ends with this node's program`);
    this.#writeGroup(call, name, { value: null, expected: "any" }, options, (existed) => {
      if (!existed) throw noSuchGroup(name);
      onDeleted();
    });
  }

  /** A null value deletes the group. */
  #writeGroup(
    call: Call,
    name: string,
    change: Pick<MetadataChange, "value" | "expected">,
    options: DispatchOptions,
    onWritten: (existed: boolean) => void,
  ): void {
    const operation = { kind: "metadata", space: "caches", name: Buffer.from(name), ...change } as const;
    this.#dispatcher.write(call, operation, options, (_, _revision, result) => {
      if (result.kind === "metadataItemChanged") return onWritten(result.existed);
      if (result.kind === "metadataRejected" && result.reason !== "full")
        throw new BalsaError("PRECONDITION_FAILED", `the group ${name} does not meet the condition`);
      throw new BalsaError(...errorOfResult(result, options.idempotency?.position !== undefined));
    });
  }

  /** Repeats the read once this node has the peer's settings, or the requested revision. */
  #retryGet(call: Call, get: CacheGet, responder: CacheResponder<ServiceRequest>, barrier: IngressRequest): void {
    const timeoutMs = barrier.kind === "settings" ? metadataWaitMsMax : this.#dispatcher.timeoutMsOf(call);
    this.#dispatcher.wait(call, barrier, timeoutMs, () => this.get(call, get, responder));
  }

  #sendHits(): void {
    const hits = this.#hits;
    this.#hits = [];
    for (const { request, responder, isPeer, value } of hits) {
      try {
        responder.onValue(request, isPeer, value);
      } catch (error) {
        this.#dispatcher.fail(request, error);
      }
    }
  }

  #awaitLoad(call: Call, get: CacheGet, responder: CacheResponder<ServiceRequest>, load: Promise<CacheResponse>): void {
    const { request } = call;
    const timer = get.isPeer ? setInterval(() => responder.keepAlive(request), silenceMs / 4) : undefined;
    load
      .finally(() => clearInterval(timer))
      .then((value) => {
        // The token may have been revoked meanwhile, and the group may have changed.
        this.#authorizedGroup(call, get);
        responder.onValue(request, get.isPeer, value);
      })
      .catch((error: unknown) => this.#dispatcher.fail(request, error));
  }

  /**
   * Returns the members that may still have the key. A node that has invalidated it may reload it from one that has not
   * yet, so the invalidation is sent in two rounds.
   */
  async #invalidatePeers(group: CacheGroup, request: PeerRequest): Promise<readonly string[]> {
    const first = await this.#peers.invalidate(request);
    group.invalidate(request.key);
    return [...new Set([...first, ...(await this.#peers.invalidate(request))])];
  }

  /** Throws FORBIDDEN if the request's token may not read the key, and then NO_SUCH_GROUP. */
  #authorizedGroup(call: Call, { group, key }: CacheTarget): GroupEntry {
    const entry = this.#groups.get(group);
    if (!call.isUnrestricted) {
      const prefix = entry?.prefix ?? Buffer.from(`_geecache/${group}/`);
      call.authorize({ kind: "read", range: rangeOfKey(Buffer.concat([prefix, keyBytes(key)])) });
      call.requireCurrent();
    }
    if (entry === undefined) throw noSuchGroup(group);
    this.#dispatcher.assertOpen();
    return entry;
  }
}

function noSuchGroup(name: string): BalsaError {
  return new BalsaError("NO_SUCH_GROUP", `no such group: ${name}`);
}
