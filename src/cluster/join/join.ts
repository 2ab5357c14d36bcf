/**
 * @module
 * How a new node becomes a member: it learns the cluster's id from the node it was pointed at, then asks to join
 * until it is told that it has.
 */

import { sleep } from "../../base/async/timer.ts";
import { StartError } from "../../base/errors/balsa-error.ts";
import { isError, messageOf } from "../../base/errors/caught.ts";
import { detailOf } from "./http-exchange.ts";
import { adviceOn, type NodeCalls, TlsCallError } from "./node-calls.ts";

const retryMs = 200;
/** The same reason is said again after this time. */
const repeatMs = 5_000;
const joinTimeoutMs = 60_000;
/** The cluster answers when it has taken the node in; who looks on is told before. */
const quietMsMax = 3_000;
const statusTimeoutMs = 5_000;
/** Without a signal of the caller's, a start waits so long for a node to answer. */
const seedWaitMs = 60_000;

export interface JoinRequest {
  readonly id: string;
  readonly httpAddr: string;
  readonly raftAddr: string;
  readonly incarnation: string;
  readonly role: "voter" | "learner";
}

/** Says why something is not done yet: a new reason at once, the same one every few seconds. */
type Say = (why: string) => void;

/**
 * The id of the cluster that answers at `url`. Nodes are often started together, so this waits while nobody answers
 * there, or only a proxy that finds no node: until `signal` aborts, or for a minute without one. Throws a StartError
 * when the wait is over, and at once when something else than a node answers.
 */
export async function clusterIdAt(calls: NodeCalls, url: string, log: Say, signal?: AbortSignal): Promise<string> {
  const end = signal ?? AbortSignal.timeout(seedWaitMs);
  const say = withoutRepeats(log);
  let lastWhy = "it was not asked";
  while (!end.aborted) {
    const answer = await askForClusterId(calls, url, end);
    if ("clusterId" in answer) return answer.clusterId;
    if (end.aborted) break;
    lastWhy = answer.whyNot;
    say(`no node answers at ${url}, which this node was told to join (${lastWhy}); trying again`);
    await sleep(retryMs, end);
  }
  throw new StartError(`no node answered at ${url}, which this node was told to join: ${lastWhy}`);
}

/** Throws a StartError when waiting would change nothing. */
async function askForClusterId(
  calls: NodeCalls,
  url: string,
  signal: AbortSignal,
): Promise<{ readonly clusterId: string } | { readonly whyNot: string }> {
  const answer = await calls
    .ask("GET", url, "/status", undefined, { timeoutMs: statusTimeoutMs, signal })
    .catch((cause: unknown) => {
      if (cause instanceof TlsCallError) {
        throw new StartError(`${url}, which this node was told to join: ${cause.message}`, { cause });
      }
      if (isForGood(cause)) {
        throw new StartError(`${url}, which this node was told to join, is no node: ${messageOf(cause)}`, { cause });
      }
      return messageOf(cause);
    });
  if (typeof answer === "string") return { whyNot: answer };
  const { status, body } = answer;
  const clusterId = body["clusterId"];
  if (status === 200 && typeof clusterId === "string") return { clusterId };
  if (body["role"] === "repairing") return { whyNot: "it waits for its own resync" };
  const detail = typeof body["detail"] === "string" ? `: ${body["detail"]}` : "";
  if (status >= 500) return { whyNot: `status ${status}${detail}` };
  if (typeof body["code"] === "string") throw new StartError(`${url} refuses this node${detail}${adviceOn(status)}`);
  throw new StartError(`what answers at ${url} is not a node of a Balsa cluster (status ${status}${detail})`);
}

/** A URL that cannot be asked, and an answer that is not HTTP, stay as they are. */
function isForGood(cause: unknown): boolean {
  const code = isError(cause) && "code" in cause ? String(cause.code) : "";
  return /^(ERR_INVALID_|HPE_)/.test(code);
}

/**
 * Asks the node at `url` to be taken in, again while the cluster is busy or out of reach, until it is done or
 * `signal` aborts. Throws a StartError when the cluster refuses for good.
 */
export async function join(
  calls: NodeCalls,
  url: string,
  request: JoinRequest,
  signal: AbortSignal,
  log: Say,
): Promise<void> {
  const say = withoutRepeats(log);
  while (!signal.aborted) {
    const slow = setInterval(
      () => say(`${url} has not answered yet: this node is catching up, or the cluster has no leader`),
      quietMsMax,
    );
    const why = await tryToJoin(calls, url, request, signal).finally(() => clearInterval(slow));
    if (why === null) return;
    if (!signal.aborted) say(why);
    await sleep(retryMs, signal);
  }
}

function withoutRepeats(log: Say): Say {
  let last = { why: "", atMs: 0 };
  return (why) => {
    const nowMs = performance.now();
    if (why === last.why && nowMs - last.atMs < repeatMs) return;
    last = { why, atMs: nowMs };
    log(why);
  };
}

/** Null when joined; otherwise why not yet. */
async function tryToJoin(
  calls: NodeCalls,
  url: string,
  request: JoinRequest,
  signal: AbortSignal,
): Promise<string | null> {
  try {
    const answer = await calls.ask("POST", url, "/join", request, { timeoutMs: joinTimeoutMs, signal });
    const { status, body } = answer;
    if (status === 200) return null;
    const detail = detailOf(answer);
    if (status < 500 && body["code"] !== "CONFIG_CHANGE_PENDING")
      throw new StartError(`${url} refuses this node: ${detail}${adviceOn(status)}`);
    return detail;
  } catch (cause) {
    if (cause instanceof StartError) throw cause;
    return messageOf(cause);
  }
}
