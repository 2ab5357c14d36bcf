/**
 * @module
 * Requests the status of listed instances. Each has at most one request in flight, so a peer that hangs delays no
 * other.
 *
 * TLS handshakes are the main cost: 20 instances that start together need 380. So connections stay open, only a few
 * are opened at a time, and a late response is awaited instead of being requested again.
 */

import { Agent } from "node:http";
import { Semaphore } from "../../base/async/semaphore.ts";
import { sleep, startBackgroundTimer } from "../../base/async/timer.ts";
import { messageOf } from "../../base/errors/caught.ts";
import { isPlainResponse, NodeAgents } from "../../base/tls/node-agents.ts";
import { errorCode } from "../../storage/disk/files.ts";
import type { NodeCredentials } from "../host/node-credentials.ts";
import { detailOf, exchangeJson } from "../join/http-exchange.ts";
import { parseStatus } from "./decide/format.ts";
import type { Poll } from "./decide/instance.ts";
import { latestStatus } from "./decide/survey.ts";

export const statusPath = "/cluster/instance";
/** A peer counts as silent after this time. Its request continues until `requestTimeoutMs`. */
const silentMs = 2_000;
const requestTimeoutMs = 10_000;
const silence = `does not respond within ${silentMs / 1_000} s`;
const silentDelayMs = 750;
const seekerDelayMs = 4_000;
const slotDelayMsMax = 10_000;
const connectingMax = 4;
/** A connection that takes longer no longer holds up the next. */
const connectingMs = 500;

const failureTexts: Readonly<Record<string, string>> = {
  ECONNREFUSED: "refuses the connection",
  ECONNRESET: "closed the connection",
  ABORT_ERR: silence,
  EHOSTUNREACH: "is unreachable",
  ENETUNREACH: "is unreachable",
  ENOTFOUND: "cannot be resolved",
  EAI_AGAIN: "cannot be resolved",
};

export class Polls {
  readonly #plainAgent = new Agent({ keepAlive: true });
  readonly #agents: NodeAgents;
  readonly #onChange: () => void;
  readonly #latest = new Map<string, Poll>();
  readonly #inFlight = new Map<string, Promise<void>>();
  /** The addresses whose last status wanted a slot. */
  readonly #seekers = new Set<string>();
  readonly #connecting = new Semaphore(connectingMax);
  #addresses: readonly string[] = [];
  #rotation = 0;

  /** `onChange` is called when a result differs from the previous one of its address. `known` are earlier results. */
  constructor(credentials: Pick<NodeCredentials, "of">, onChange: () => void, known: readonly Poll[] = []) {
    for (const poll of known) this.#latest.set(poll.address, poll);
    this.#agents = new NodeAgents((port) => credentials.of(port), { keepAlive: true });
    this.#onChange = onChange;
  }

  /** The latest result for each of these addresses. */
  of(addresses: readonly string[]): readonly Poll[] {
    return addresses.map(
      (address) => this.#latest.get(address) ?? { address, failure: "has not responded yet", isPending: true },
    );
  }

  urlOf(address: string): string {
    return `${this.#agents.schemes[0]}//${address}`;
  }

  /** How long to leave a free slot to the peers that do not respond: they may be starting a node for it. */
  slotDelayMs(addresses: readonly string[]): number {
    const silent = this.of(addresses).filter((poll) => "failure" in poll);
    const seekerMs = silent.some(({ address }) => this.#seekers.has(address)) ? seekerDelayMs : 0;
    return Math.min(silent.length * silentDelayMs + seekerMs, slotDelayMsMax);
  }

  /**
   * Polls the addresses that have no result or whose result `isUrgent`, and one of the others in rotation. Forgets
   * addresses that are not listed. Resolves when the requests have ended. Never rejects.
   */
  async refresh(addresses: readonly string[], isUrgent: (poll: Poll) => boolean = () => true): Promise<void> {
    this.#addresses = addresses;
    for (const known of [this.#latest, this.#seekers])
      for (const address of known.keys()) if (!addresses.includes(address)) known.delete(address);
    const others = this.of(addresses).filter((poll) => this.#latest.has(poll.address) && !isUrgent(poll));
    others.splice(this.#rotation++ % Math.max(1, others.length), 1);
    const skipped = new Set(others.map(({ address }) => address));
    for (const address of addresses)
      if (!skipped.has(address) && !this.#inFlight.has(address)) this.#inFlight.set(address, this.#poll(address));
    await Promise.all(this.#inFlight.values());
  }

  close(): void {
    this.#addresses = [];
    this.#plainAgent.destroy();
    this.#agents.close();
  }

  async #poll(address: string): Promise<void> {
    const isConnected = "status" in (this.#latest.get(address) ?? {});
    if (!isConnected) await this.#connecting.acquire();
    const pending = this.#request(address).catch((cause: unknown) => ({ address, failure: describeFailure(cause) }));
    if (!isConnected)
      void sleep(connectingMs, undefined, { background: true, until: pending }).then(() => this.#connecting.release());
    const timer = startBackgroundTimer(() => this.#record({ address, failure: silence }), silentMs);
    const poll = await pending;
    clearTimeout(timer);
    this.#inFlight.delete(address);
    this.#record(poll);
  }

  #record(result: Poll): void {
    if (!this.#addresses.includes(result.address)) return;
    const previous = this.#latest.get(result.address);
    const last = previous && latestStatus(previous);
    const poll = "status" in result || last === undefined ? result : { ...result, last };
    const isChanged = JSON.stringify(poll) !== JSON.stringify(previous);
    this.#latest.set(poll.address, poll);
    if ("status" in poll) this.#seekers[poll.status.wantsSlot ? "add" : "delete"](poll.address);
    if (isChanged) this.#onChange();
  }

  async #request(address: string): Promise<Poll> {
    if (!this.#addresses.includes(address)) return { address, failure: "is no longer listed" };
    const url = `${this.urlOf(address)}${statusPath}`;
    const agent = url.startsWith("https:") ? this.#agents.agent : this.#plainAgent;
    const response = await exchangeJson("GET", url, undefined, { timeoutMs: requestTimeoutMs, agent });
    if (response.body["code"] === "ROUTE_NOT_FOUND")
      return { address, failure: "has a node that is starting, or that auto does not run" };
    if (response.status !== 200) return { address, failure: `responds with an error: ${detailOf(response)}` };
    try {
      return { address, status: parseStatus(JSON.stringify(response.body)) };
    } catch (cause) {
      return { address, failure: `is no instance of auto: ${messageOf(cause)}` };
    }
  }
}

/** A text that follows the peer's address. */
function describeFailure(cause: unknown): string {
  const code = errorCode(cause);
  if (isPlainResponse(cause)) return "does not use TLS: it has no secret or certificate";
  if (/CERT|^UNABLE_TO_/.test(code))
    return `has a certificate that is not trusted (${code}): is its secret or CA another?`;
  return failureTexts[code] ?? `fails: ${messageOf(cause)}`;
}
