/**
 * @module
 * Joins a new node to a cluster: fetches the cluster id from a seed node, then sends join requests until one
 * succeeds.
 *
 * Of several URLs, the last is tried first. A value that is no URL is skipped, unless it is the last. Behind a proxy,
 * the statuses that a client retries are retried once a node has responded at that URL. Before that, a 404 counts as a
 * wrong URL.
 */

import { realClock } from "../../base/async/clock.ts";
import { sleep } from "../../base/async/timer.ts";
import { StartError } from "../../base/errors/balsa-error.ts";
import { codeOf, messageOf } from "../../base/errors/caught.ts";
import type { Begin } from "../options/options.ts";
import { type NodeLocation } from "./announce.ts";
import { detailOf, isRetryable, isTemporaryPage } from "./http-exchange.ts";
import { authAdvice, type NodeCalls, TlsCallError } from "./node-calls.ts";

const retryMs = 200;
/** An unchanged reason is logged again after this time. */
const repeatMs = 5_000;
const joinTimeoutMs = 60_000;
/** The response comes only once the node is a member. Until then, progress is logged at this interval. */
const progressIntervalMs = 3_000;
const statusTimeoutMs = 5_000;
/** How long to wait for the seed node if the caller passes no signal. */
const seedWaitMs = 60_000;

export interface JoinRequest extends NodeLocation {
  readonly role: "voter" | "learner";
}

/** The cluster rejects a join, because a member has the same id or address. */
export class MemberExistsError extends StartError {}

/** Logs why an operation has not finished yet. */
type OnWait = (reason: string) => void;

/** The URLs that a node was told to join, in the order in which it tries them. */
export function seedUrlsOf(begin: Begin): readonly string[] {
  return begin.kind === "join" ? [begin.url, ...(begin.fallbackUrls ?? [])].map((url) => url.replace(/\/+$/, "")) : [];
}

/**
 * Returns the first of `urls` that responds, and the id of its cluster. Nodes often start together, so this retries
 * while nothing responds, or only a proxy without a backend: until `signal` aborts, or for a minute without a signal.
 * Throws a StartError on timeout, and immediately if a retry can help at none of the URLs.
 */
export async function findSeed(
  calls: NodeCalls,
  urls: readonly string[],
  onWait: OnWait,
  signal?: AbortSignal,
): Promise<{ readonly url: string; readonly clusterId: string }> {
  const deadline = signal ?? AbortSignal.timeout(seedWaitMs);
  const seeds = new Map(urls.map((url) => [url, withoutRepeats(onWait)]));
  let lastReason = "it was not asked";
  while (!deadline.aborted) {
    for (const [url, logWait] of seeds) {
      try {
        const response = await requestClusterId(calls, url, deadline);
        if ("clusterId" in response) return { url, clusterId: response.clusterId };
        if (deadline.aborted) break;
        lastReason = response.retryReason;
        logWait(`no node responds at ${url}, which this node was told to join (${lastReason}); trying again`);
      } catch (cause) {
        seeds.delete(url);
        if (seeds.size === 0) throw cause;
        logWait(`${messageOf(cause)}; trying the other URLs`);
      }
    }
    await sleep(retryMs, deadline);
  }
  throw new StartError(`no node responded at ${urls.join(" or ")}, which this node was told to join: ${lastReason}`);
}

/** Throws a StartError if a retry cannot help. */
async function requestClusterId(
  calls: NodeCalls,
  url: string,
  signal: AbortSignal,
): Promise<{ readonly clusterId: string } | { readonly retryReason: string }> {
  const response = await calls
    .request("GET", url, "/status", undefined, { timeoutMs: statusTimeoutMs, signal })
    .catch((cause: unknown) => {
      if (cause instanceof TlsCallError) {
        throw new StartError(`${url}, which this node was told to join: ${cause.message}`, { cause });
      }
      if (isPermanent(cause)) {
        throw new StartError(`${url}, which this node was told to join, is no node: ${messageOf(cause)}`, { cause });
      }
      return messageOf(cause);
    });
  if (typeof response === "string") return { retryReason: response };
  const { status, body } = response;
  const clusterId = body["clusterId"];
  if (status === 200 && typeof clusterId === "string") return { clusterId };
  if (body["role"] === "repairing") return { retryReason: "it waits for its own resync" };
  const detail = typeof body["detail"] === "string" ? `: ${body["detail"]}` : "";
  if (isRetryable(response)) return { retryReason: `status ${status}${detail}` };
  if (typeof body["code"] === "string") throw new StartError(`${url} rejects this node${detail}${authAdvice(status)}`);
  throw new StartError(`the server at ${url} is not a node of a Balsa cluster (status ${status}${detail})`);
}

/** An invalid URL or a response that is not HTTP will not change on a retry. */
function isPermanent(cause: unknown): boolean {
  return /^(ERR_INVALID_|HPE_)/.test(codeOf(cause) ?? "");
}

/** Where a node sends its join requests. */
export interface Seeds {
  /** The first has reported `clusterId`. Any other gets a request only after it has done so too. */
  readonly urls: readonly string[];
  readonly clusterId: string;
  readonly beforeRequest?: ((url: string) => Promise<void>) | undefined;
  /** How the node catches up; null while no leader has reached it. */
  readonly catchUp?: (() => string | null) | undefined;
}

/**
 * Sends join requests to each seed in turn, until one succeeds or `signal` aborts. Retries while the cluster is busy or
 * unreachable. Throws a StartError on a permanent rejection.
 */
export async function join(
  calls: NodeCalls,
  { urls, clusterId, beforeRequest, catchUp }: Seeds,
  request: JoinRequest,
  signal: AbortSignal,
  onWait: OnWait,
): Promise<void> {
  const seeds = new Map(urls.map((url) => [url, withoutRepeats(onWait)]));
  const limits = { timeoutMs: statusTimeoutMs, signal, memberOf: clusterId };
  while (!signal.aborted) {
    for (const [url, logWait] of seeds) {
      if (url !== urls[0] && (await calls.tryGet(url, "/status", limits))?.body["clusterId"] !== clusterId) continue;
      await beforeRequest?.(url);
      const progressTimer = setInterval(() => logWait(waitReasonOf(url, catchUp?.() ?? null)), progressIntervalMs);
      const reason = await tryToJoin(calls, url, request, signal).finally(() => clearInterval(progressTimer));
      if (reason === null || signal.aborted) return;
      logWait(reason);
    }
    await sleep(retryMs, signal);
  }
}

function waitReasonOf(url: string, catchUp: string | null): string {
  if (catchUp !== null) return `this node is catching up: ${catchUp}`;
  return `${url} has not responded yet: this node is catching up, or the cluster has no leader`;
}

/** Logs a new reason immediately, and an unchanged one every `repeatMs`. */
export function withoutRepeats(onWait: OnWait): OnWait {
  let last = { why: "", atMs: 0 };
  return (reason) => {
    const nowMs = realClock.monotonic();
    if (reason === last.why && nowMs - last.atMs < repeatMs) return;
    last = { why: reason, atMs: nowMs };
    onWait(reason);
  };
}

/** Returns null once joined, else the reason to retry. */
async function tryToJoin(
  calls: NodeCalls,
  url: string,
  request: JoinRequest,
  signal: AbortSignal,
  isRepeat = false,
): Promise<string | null> {
  const limits = { timeoutMs: joinTimeoutMs, signal };
  const response = await calls.request("POST", url, "/join", request, limits).catch(messageOf);
  if (typeof response === "string") return response;
  if (response.status === 200) return null;
  if (isRetryable(response)) return detailOf(response);
  if (isTemporaryPage(response)) {
    const reason = `a proxy responded ${response.status} to ${url}/join in place of the node`;
    if (response.status !== 404) return reason;
    const probe = await calls.tryGet(url, "/status", { timeoutMs: statusTimeoutMs, signal });
    if (typeof probe?.body["clusterId"] !== "string") return reason;
    // The node may have returned just after the first request.
    if (!isRepeat) return await tryToJoin(calls, url, request, signal, true);
    throw new StartError(`${url} rejects this node: status 404. A proxy passes /status, but blocks /join`);
  }
  const message = `${url} rejects this node: ${detailOf(response)}${authAdvice(response.status)}`;
  throw response.body["code"] === "MEMBER_EXISTS" ? new MemberExistsError(message) : new StartError(message);
}
