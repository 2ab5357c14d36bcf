/**
 * @module
 * Finds an instance's entries of the other IP family in the list of peers. A founding needs a response at every entry,
 * and DNS may list these only after the instance has chosen its addresses.
 */

import { isIP } from "node:net";
import { type Address, formatAddress, isLoopback, isUnspecified, parseAddress } from "../base/address/address.ts";
import { interfaceIps } from "../cluster/host/interfaces.ts";

export interface OtherFamilyConfig {
  /** Where the instance listens. */
  readonly http: string;
  /** Whether the program has set `http`. */
  readonly isGiven: boolean;
  readonly warn: (message: string) => void;
}

export class OtherFamily {
  readonly #config: OtherFamilyConfig;
  readonly #ownIps: () => readonly string[];
  readonly #found = new Set<string>();
  #ips: readonly string[] = [];

  constructor(config: OtherFamilyConfig, ownIps: () => readonly string[] = machineIps) {
    this.#config = config;
    this.#ownIps = ownIps;
  }

  /** Where the HTTP port has to listen too. An address stays when the list drops it, since peers' lists may lag. */
  get ips(): readonly string[] {
    return this.#ips;
  }

  update(peers: readonly string[]): void {
    const { http, isGiven, warn } = this.#config;
    const listening = parseAddress(http);
    if (listening === null) return;
    const entries = entriesOfOtherFamily(listening, peers);
    const ownIps = entries.length === 0 ? [] : this.#ownIps();
    for (const entry of entries) {
      if (!ownIps.includes(entry.host) || this.#found.has(entry.host)) continue;
      this.#found.add(entry.host);
      // Only an instance that `chooseAddresses` would have given both families with this list gets the second one.
      if (isGiven || isUnspecified(listening.host)) {
        const problem = `the list of peers has this machine's ${formatAddress(entry)}, but http is ${http}`;
        warn(`${problem}. A new cluster needs every entry: set http to [::]:${entry.port}, or list one IP family`);
      } else {
        this.#ips = [...this.#ips, entry.host];
      }
    }
  }
}

/** None for loopback, where an instance may run without TLS, and for `::`, which covers both families. */
function entriesOfOtherFamily({ host, port }: Address, peers: readonly string[]): readonly Address[] {
  const family = isIP(host);
  if (family === 0 || isLoopback(host) || (family === 6 && isUnspecified(host))) return [];
  return peers
    .flatMap((peer) => parseAddress(peer) ?? [])
    .filter((entry) => entry.port === port && isIP(entry.host) === (family === 4 ? 6 : 4) && !isLoopback(entry.host));
}

function machineIps(): readonly string[] {
  try {
    return interfaceIps();
  } catch {
    return []; // A sandbox may forbid the call, and it needs a free file descriptor.
  }
}
