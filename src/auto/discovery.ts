/**
 * @module
 * Reads the addresses of all instances: from a fixed list, from DNS, or from a function of the program.
 */

import { formatAddress, parseDialledAddress } from "../base/address/address.ts";
import { realClock } from "../base/async/clock.ts";
import { untraced } from "../base/async/context.ts";
import { StartError } from "../base/errors/balsa-error.ts";
import { messageOf } from "../base/errors/caught.ts";
import { describeValue } from "../cluster/options/expectation.ts";
import { resolvePeers } from "./dns.ts";
import { type ListState, newList, recordRead } from "./loop/list.ts";
import { canonicalAddress } from "./setup/canonical-address.ts";

/** Without a port, only SRV records are read. */
export interface DnsSource {
  readonly kind: "dns";
  readonly host: string;
  readonly port: number | undefined;
}

export type PeerSource =
  | { readonly kind: "list"; readonly addresses: readonly string[] }
  | DnsSource
  | { readonly kind: "function"; readonly read: () => unknown };

const dnsPattern = /^dns:([\w.-]{1,253})(?::(\d{1,5}))?$/;
const peersExample = '["10.0.0.1:8091", "10.0.0.2:8091", "10.0.0.3:8091"], "dns:shop.internal:8091" or a function';
/** A read that takes longer counts as failed, so that a function that hangs is called again. */
const readMsMax = 10_000;

/** Throws a StartError for an invalid `peers` option. */
export function parsePeerSource(peers: unknown): PeerSource {
  if (typeof peers === "function") return { kind: "function", read: () => peers() };
  // The command line passes `--peer dns:host:port` as a list.
  const [only]: unknown[] = Array.isArray(peers) ? (peers.length === 1 ? peers : []) : [peers];
  const isDns = typeof only === "string" && parseDialledAddress(only) === null;
  const [, host, port] = (isDns ? dnsPattern.exec(only) : null) ?? [];
  if (host !== undefined && parseDialledAddress(`${host}:${port ?? 1}`) !== null)
    return { kind: "dns", host: host.toLowerCase(), port: port === undefined ? undefined : Number(port) };
  if (Array.isArray(peers)) return { kind: "list", addresses: normalizeList(peers) };
  throw new StartError(`peers is ${describeValue(peers)}, and has to be ${peersExample}`);
}

/** Sorted and without duplicates, so that instances can compare their lists. Throws a StartError. */
function normalizeList(list: unknown): readonly string[] {
  if (!Array.isArray(list))
    throw new StartError(`the function in peers returned ${describeValue(list)}, and has to return a list`);
  return [...new Set(list.map(normalizeAddress))].sort();
}

/** Also accepts a URL, as `peers` of `startNode` does. The options decide about TLS, not its scheme. */
function normalizeAddress(entry: unknown): string {
  const text = typeof entry === "string" ? entry.toLowerCase().replace(/^https?:\/\/([^/]+)\/?$/, "$1") : "";
  const address = parseDialledAddress(canonicalAddress(text));
  if (address !== null) return formatAddress(address);
  throw new StartError(`peers has ${describeValue(entry)}, which is not host:port, as "10.0.0.1:8091"`);
}

/** Reads the list, and records the results in `state`. */
export class PeerList {
  readonly state: ListState;
  readonly #source: PeerSource;
  /** What the last read has thrown. */
  #cause: unknown = null;
  #reading: Promise<void> | null = null;

  /** `known` stays in use until a read succeeds. */
  constructor(source: PeerSource, known: readonly string[] = []) {
    this.#source = source;
    this.state =
      source.kind === "list"
        ? newList("fixed", source.addresses, realClock.monotonic())
        : newList(source.kind, known, realClock.monotonic());
  }

  /** The result of the last successful read. */
  get addresses(): readonly string[] {
    return this.state.addresses;
  }

  get dnsSource(): DnsSource | undefined {
    return this.#source.kind === "dns" ? this.#source : undefined;
  }

  /** Throws a StartError if the program's function returned something that is no list of addresses. */
  requireWellFormed(): void {
    if (this.#cause instanceof StartError) throw this.#cause;
  }

  /** Reads the list again. Concurrent callers share one read. Never rejects. */
  refresh(): Promise<void> {
    this.#reading ??= this.#read().finally(() => {
      this.#reading = null;
    });
    return this.#reading;
  }

  /** For a process that exits: only a function that returns its list at once can still change it. */
  refreshNow(): void {
    if (this.#source.kind !== "function") return;
    try {
      const result = this.#source.read();
      if (Array.isArray(result)) this.state.addresses = normalizeList(result);
      else Promise.resolve(result).catch(() => undefined);
    } catch (cause) {
      this.#cause = cause;
      this.state.failure = messageOf(cause);
    }
  }

  async #read(): Promise<void> {
    const source = this.#source;
    if (source.kind === "list") return;
    try {
      const pending = source.kind === "dns" ? untraced(() => resolvePeers(source.host, source.port)) : source.read();
      recordRead(this.state, { addresses: normalizeList(await withTimeout(pending)) }, realClock.monotonic());
      this.#cause = null;
    } catch (cause) {
      recordRead(this.state, { failure: messageOf(cause ?? "no reason was given") }, realClock.monotonic());
      this.#cause = cause;
    }
  }
}

function withTimeout(pending: unknown): Promise<unknown> {
  return new Promise((resolve, reject) => {
    const timer = setTimeout(() => reject(new Error(`no result within ${readMsMax / 1_000} s`)), readMsMax).unref();
    void Promise.resolve(pending)
      .then(resolve, reject)
      .finally(() => clearTimeout(timer));
  });
}
