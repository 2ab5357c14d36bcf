/**
 * @module
 * Requests the status of every listed instance. Each has at most one request in flight, so a peer that hangs delays no
 * other.
 */

import { Agent } from "node:http";
import { startBackgroundTimer } from "../../base/async/timer.ts";
import { messageOf } from "../../base/errors/caught.ts";
import { isPlainResponse, NodeAgents } from "../../base/tls/node-agents.ts";
import { errorCode } from "../../storage/disk/files.ts";
import type { NodeCredentials } from "../host/node-credentials.ts";
import { detailOf, exchangeJson } from "../join/http-exchange.ts";
import { parseStatus } from "./decide/format.ts";
import type { Poll } from "./decide/instance.ts";

export const statusPath = "/cluster/instance";
/** A peer that takes longer counts as silent until it responds. */
const silentMs = 2_000;
const silence = `does not respond within ${silentMs / 1_000} s`;
/**
 * The request itself lasts longer. When many instances start on few processors, TLS handshakes are slow, and starting
 * them again would keep them slow for good.
 */
const pollTimeoutMs = 10_000;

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
  #addresses: readonly string[] = [];

  /** `onChange` is called when a result differs from the previous one of its address. */
  constructor(credentials: Pick<NodeCredentials, "of">, onChange: () => void) {
    this.#agents = new NodeAgents((port) => credentials.of(port), { keepAlive: true });
    this.#onChange = onChange;
  }

  /** The latest result for each of these addresses. */
  of(addresses: readonly string[]): readonly Poll[] {
    return addresses.map((address) => this.#latest.get(address) ?? { address, failure: "has not responded yet" });
  }

  urlOf(address: string): string {
    return `${this.#agents.schemes[0]}//${address}`;
  }

  /** Polls these addresses, and forgets all others. Resolves when each has a new result. Never rejects. */
  async refresh(addresses: readonly string[]): Promise<void> {
    this.#addresses = addresses;
    for (const address of this.#latest.keys()) if (!addresses.includes(address)) this.#latest.delete(address);
    for (const address of addresses) if (!this.#inFlight.has(address)) this.#inFlight.set(address, this.#poll(address));
    await Promise.all(this.#inFlight.values());
  }

  close(): void {
    this.#addresses = [];
    this.#plainAgent.destroy();
    this.#agents.close();
  }

  async #poll(address: string): Promise<void> {
    const timer = startBackgroundTimer(() => this.#record({ address, failure: silence }), silentMs);
    const poll = await this.#request(address).catch((cause: unknown) => ({ address, failure: describeFailure(cause) }));
    clearTimeout(timer);
    this.#inFlight.delete(address);
    this.#record(poll);
  }

  #record(poll: Poll): void {
    const { address } = poll;
    if (!this.#addresses.includes(address)) return;
    const isChanged = JSON.stringify(poll) !== JSON.stringify(this.#latest.get(address));
    this.#latest.set(address, poll);
    if (isChanged) this.#onChange();
  }

  async #request(address: string): Promise<Poll> {
    const url = `${this.urlOf(address)}${statusPath}`;
    const agent = url.startsWith("https:") ? this.#agents.agent : this.#plainAgent;
    const response = await exchangeJson("GET", url, undefined, { timeoutMs: pollTimeoutMs, agent });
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
