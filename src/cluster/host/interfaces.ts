/**
 * @module
 * Lists this machine's IP addresses.
 */

import { networkInterfaces } from "node:os";
import { StartError } from "../../base/errors/balsa-error.ts";
import { messageOf } from "../../base/errors/caught.ts";

/** The addresses of the links that are running. Throws a StartError if the system does not list them. */
export function interfaceIps(list: typeof networkInterfaces = networkInterfaces): readonly string[] {
  try {
    return Object.values(list()).flatMap((all = []) => all.map(({ address }) => address));
  } catch (cause) {
    throw new StartError(
      `the addresses of this machine cannot be listed: ${messageOf(cause)}. On Linux, that needs AF_NETLINK: ` +
        "allow it, as with RestrictAddressFamilies of systemd, or set http to one address of this machine",
      { cause },
    );
  }
}
