/**
 * @module
 * Gives each IPv6 address one spelling, since instances compare addresses as text.
 */

import { isIPv6, SocketAddress } from "node:net";
import { formatAddress, parseAddress } from "../../base/address/address.ts";

/**
 * Writes the IPv6 host of `host:port` as the system does. Any other text is returned as it is.
 *
 * @example
 * canonicalAddress("[FD00:0:0:0:0:0:0:01]:8091"); // [fd00::1]:8091
 */
export function canonicalAddress(text: string): string {
  const address = parseAddress(text);
  if (address === null || !isIPv6(address.host)) return text;
  // The zone after `%` stays as it is.
  const host = address.host.replace(/^[^%]+/, (ip) => new SocketAddress({ address: ip, family: "ipv6" }).address);
  return formatAddress({ host, port: address.port });
}
