/**
 * @module
 * Tests whether a port is open, for commands that search for a node.
 */

import { once } from "node:events";
import { connect } from "node:net";
import { parseAddress } from "../../base/address/address.ts";

export const probeTimeoutMs = 5_000;

/** Returns the `host:port` addresses that listen. A port that neither accepts nor refuses in time counts as one. */
export async function listeningAmong(addresses: readonly string[]): Promise<string[]> {
  const results = await Promise.all(addresses.map(isListening));
  return addresses.filter((_, index) => results[index]);
}

async function isListening(text: string): Promise<boolean> {
  const address = parseAddress(text);
  if (address === null) return false;
  const signal = AbortSignal.timeout(probeTimeoutMs);
  const socket = connect(address);
  try {
    await once(socket, "connect", { signal });
    return true;
  } catch {
    return signal.aborted;
  } finally {
    socket.destroy();
  }
}
