/**
 * @module
 * Finds the node of an app in its container, where the node listens on its entry of `BALSA_PEER` and not on loopback.
 * Entries of other machines are never contacted: a laptop may have the variables of production.
 */

import { networkInterfaces } from "node:os";
import { PeerList, parsePeerSource } from "../../auto/discovery.ts";
import { isLoopback, parseAddress } from "../../base/address/address.ts";
import { resolveHost } from "../../base/dns/lookup.ts";
import { StartError } from "../../base/errors/balsa-error.ts";
import { parseList, type Variables, variableValue } from "../../cluster/options/variables.ts";
import { listeningAmong } from "./listening.ts";

interface Network {
  listeningAmong(addresses: readonly string[]): Promise<readonly string[]>;
  /** The IP addresses of a host; none if it cannot be resolved. */
  resolve(host: string): Promise<readonly string[]>;
  ownIps(): readonly string[];
}

const machine: Network = {
  listeningAmong,
  resolve: (host) => resolveHost(host).catch(() => []),
  ownIps: () => Object.values(networkInterfaces()).flatMap((all = []) => all.map(({ address }) => address)),
};

/** Returns this machine's entries that listen. Undefined if there are none, or if a default endpoint listens. */
export async function findLocalPeers(
  env: Variables,
  defaults: readonly string[],
  network: Network = machine,
): Promise<readonly string[] | undefined> {
  const list = peerListIn(env);
  if (list === undefined || (await network.listeningAmong(defaults)).length > 0) return undefined;
  await list.refresh();
  const isLocal = await Promise.all(
    list.addresses.map(async (entry) => {
      const host = parseAddress(entry)?.host;
      const ips = host === undefined ? [] : await network.resolve(host);
      // A connection to a name may go to any of its addresses.
      return ips.length > 0 && ips.every((ip) => isLoopback(ip) || network.ownIps().includes(ip));
    }),
  );
  const found = await network.listeningAmong(list.addresses.filter((_, index) => isLocal[index]));
  return found.length === 0 ? undefined : found;
}

/** Undefined also for an invalid variable, with which no app has started. */
function peerListIn(env: Variables): PeerList | undefined {
  const text = variableValue(env["BALSA_PEER"], "list");
  try {
    return text === undefined ? undefined : new PeerList(parsePeerSource(parseList(text)));
  } catch (cause) {
    if (cause instanceof StartError) return undefined;
    throw cause;
  }
}
