/**
 * @module
 * `/_geecache/<group>/<key>`: a value through the cache, and a key that all nodes are to forget.
 */

import { BalsaError } from "../../../base/errors/balsa-error.ts";
import { rangeOfKey } from "../../../kv/permission.ts";
import type { CacheAnswer, CacheAsk, Group } from "../../cache/group.ts";
import type { CacheGroups, Entry } from "../../cache/groups.ts";
import { type CachePath, keyBytes, parseCachePath } from "../../cache/key.ts";
import {
  freshField,
  groupIndexField,
  type PeerAsk,
  type Peers,
  peerField,
  silenceMs,
  wholeGroupField,
} from "../../cache/peers.ts";
import { defaultContentType } from "../../cache/source.ts";
import type { Exchange } from "../exchange/exchange.ts";
import { parseMinRevision, parseTimeoutMs } from "../exchange/header.ts";
import type { PendingRequests } from "../exchange/pending-requests.ts";
import { parseQuery } from "../exchange/query.ts";

const noParameters: readonly string[] = [];
/** Less than the time after which another node passes over this one. */
const settingsWaitMsMax = silenceMs / 2;

/** An answer from memory. */
interface Ready {
  readonly exchange: Exchange;
  readonly isPeer: boolean;
  readonly answer: CacheAnswer;
}

export class CacheReads {
  readonly #requests: PendingRequests;
  readonly #groups: CacheGroups;
  readonly #peers: Peers;
  /** Of this turn of the event loop. */
  #ready: Ready[] = [];

  constructor(requests: PendingRequests, groups: CacheGroups, peers: Peers) {
    this.#requests = requests;
    this.#groups = groups;
    this.#peers = peers;
  }

  onGet(exchange: Exchange, path: string, query: string): void {
    exchange.kind = "cache";
    const { headers } = exchange.request;
    const target = parseCachePath(path);
    parseQuery(query, noParameters);
    const groupIndex = Number(headers[groupIndexField] ?? 0);
    if (groupIndex > 0 && !this.#groups.knows(groupIndex)) return this.#readWith(exchange, { path, query, groupIndex });
    const { group, prefix } = this.#enter(exchange, target);
    const minRevision = parseMinRevision(headers);
    if (minRevision > 0 && prefix !== null && (this.#requests.backend.view()?.revision() ?? 0) < minRevision)
      return this.#readFrom(exchange, { path, query, minRevision });
    const ask: CacheAsk = {
      key: target.key,
      isPeer: headers[peerField] !== undefined,
      authorization: this.#requests.access.authorizationFor(exchange),
      waitMs: parseTimeoutMs(headers, Number.POSITIVE_INFINITY),
    };
    const answer = group.read(ask);
    if ("value" in answer) this.#answerAtTurnsEnd({ exchange, isPeer: ask.isPeer, answer });
    else this.#answerLater(exchange, target, ask.isPeer, answer);
  }

  /** The answers of a turn leave together, as those of stale reads do: to wake a client is what costs most. */
  #answerAtTurnsEnd(ready: Ready): void {
    if (this.#ready.push(ready) === 1) setImmediate(() => this.#answerReady());
  }

  #answerReady(): void {
    const answers = this.#ready;
    this.#ready = [];
    for (const { exchange, isPeer, answer } of answers) {
      try {
        answerValue(exchange, isPeer, answer);
      } catch (error) {
        this.#requests.fail(exchange, error);
      }
    }
  }

  /** Waits until this node knows the group as the node does that asks. */
  #readWith(
    exchange: Exchange,
    { path, query, groupIndex }: { readonly path: string; readonly query: string; readonly groupIndex: number },
  ): void {
    const settings = { kind: "settings", index: groupIndex } as const;
    this.#requests.submit(exchange, { answer: () => this.onGet(exchange, path, query) }, settings, settingsWaitMsMax);
  }

  /** Waits until this node has applied the revision. */
  #readFrom(
    exchange: Exchange,
    { path, query, minRevision }: { readonly path: string; readonly query: string; readonly minRevision: number },
  ): void {
    const timeoutMs = parseTimeoutMs(exchange.request.headers, this.#requests.options.defaultTimeoutMs);
    const read = { kind: "read", stale: true, minRevision, redirect: false } as const;
    this.#requests.submit(exchange, { answer: () => this.onGet(exchange, path, query) }, read, timeoutMs);
  }

  onForget(exchange: Exchange, path: string, query: string): void {
    exchange.kind = "cache";
    const { headers } = exchange.request;
    const target = parseCachePath(path);
    parseQuery(query, noParameters);
    const { group, prefix } = this.#enter(exchange, target);
    const isPeer = headers[peerField] !== undefined;
    if (isPeer && headers[wholeGroupField] !== undefined) group.forgetAll();
    else group.forget(target.key);
    // What a node reads of its own copy of the store is never old anywhere.
    if (isPeer || prefix !== null) return exchange.send(204, [], "");
    const authorization = this.#requests.access.authorizationFor(exchange);
    this.#forgetElsewhere(group, { ...target, authorization }).then(
      (left) => {
        if (left.length === 0) return exchange.send(204, [], "");
        exchange.refuse("TIMEOUT", `${left.join(", ")} may still have the key: it is forgotten there once they answer`);
      },
      (error: unknown) => this.#requests.fail(exchange, error),
    );
  }

  /**
   * Gives the members that may still have the key. A node that has forgotten it may have asked another that had not yet:
   * so all are told again once each has been told.
   */
  async #forgetElsewhere(group: Group, ask: PeerAsk): Promise<readonly string[]> {
    const first = await this.#peers.forget(ask);
    group.forget(ask.key);
    return [...new Set([...first, ...(await this.#peers.forget(ask))])];
  }

  /** Throws FORBIDDEN for what the request's token may not read, and then NO_SUCH_GROUP. */
  #enter(exchange: Exchange, target: CachePath): Entry {
    const entry = this.#groups.get(target.group);
    if (exchange.grant !== undefined) this.#judge(exchange, target, entry);
    if (entry === undefined) throw noSuchGroup(target.group);
    this.#requests.assertOpen();
    return entry;
  }

  #judge(exchange: Exchange, { group, key }: CachePath, entry: Entry | undefined): void {
    const { access } = this.#requests;
    const beneath = entry?.prefix ?? Buffer.from(`_geecache/${group}/`);
    access.require(exchange, { kind: "read", range: rangeOfKey(Buffer.concat([beneath, keyBytes(key)])) });
    access.requireCurrent(exchange);
  }

  #answerLater(exchange: Exchange, target: CachePath, isPeer: boolean, answer: Promise<CacheAnswer>): void {
    // Another node passes over an owner that is silent, and waits for one whose source is slow.
    const sign = isPeer ? setInterval(() => exchange.signLife(), silenceMs / 4) : undefined;
    answer
      .finally(() => clearInterval(sign))
      .then((loaded) => {
        // The token may have been revoked meanwhile, and the group may have changed.
        this.#enter(exchange, target);
        answerValue(exchange, isPeer, loaded);
      })
      .catch((error: unknown) => this.#requests.fail(exchange, error));
  }
}

export function noSuchGroup(name: string): BalsaError {
  return new BalsaError("NO_SUCH_GROUP", `no such group: ${name}`);
}

function answerValue(exchange: Exchange, isPeer: boolean, { value, revision, freshMs, metadata }: CacheAnswer): void {
  const fresh = isPeer ? [freshField, String(Math.floor(freshMs))] : [];
  if (value === null) {
    const headers = ["Cache-Control", "no-cache", ...revisionField(revision), ...fresh];
    return exchange.refuse("KEY_NOT_FOUND", "the source of the group has no such key", headers);
  }
  // A list in one piece, since most answers are made here.
  // biome-ignore format: a name and its value a line
  const headers = [
    "Content-Type", metadata?.contentType ?? defaultContentType,
    "Content-Length", String(value.length),
    "Cache-Control", metadata?.isPrivate === true ? "no-store" : "no-cache",
  ];
  const createdAtMs = metadata?.createdAtMs;
  if (createdAtMs !== undefined) headers.push("Age", String(Math.floor((performance.now() - createdAtMs) / 1000)));
  if (revision > 0) headers.push(...revisionField(revision));
  if (isPeer) headers.push(...fresh);
  exchange.sendWhole(200, headers, value);
}

/** Of the store; other sources have none. */
function revisionField(revision: number): readonly string[] {
  return revision > 0 ? ["Balsa-Revision", String(revision)] : [];
}
