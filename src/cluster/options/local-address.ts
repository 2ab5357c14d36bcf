/**
 * @module
 * How this machine reaches its own listeners.
 */

import { once } from "node:events";
import { createServer } from "node:net";
import { type Address, isUnspecified, parseAddress } from "../../base/address/address.ts";
import { codeOf } from "../../base/errors/caught.ts";

/** Where a listener on `::` is reached. A fact of the machine, which `chooseLocalHost` updates. */
let dualStackHost: "::1" | "127.0.0.1" = "::1";

/** The address at which this machine reaches its own listener. */
export function localAddressOf({ host, port }: Address): Address {
  if (!isUnspecified(host)) return { host, port };
  return { host: host.includes(":") ? dualStackHost : "127.0.0.1", port };
}

/**
 * Call it before these listeners start. If IPv6 is turned off by `sysctl`, `::` can still be bound, and accepts IPv4,
 * but `::1` does not exist. Never rejects.
 */
export async function chooseLocalHost(
  listenAddresses: readonly (string | undefined)[],
  bind: (host: string) => Promise<void> = bindBriefly,
): Promise<void> {
  const hosts = listenAddresses.flatMap((text) => parseAddress(text ?? "")?.host ?? []);
  if (!hosts.some((host) => isUnspecified(host) && host.includes(":"))) return;
  try {
    await bind("::1");
    dualStackHost = "::1";
  } catch (cause) {
    // Another error, such as a lack of file descriptors, says nothing about the address.
    if (codeOf(cause) === "EADDRNOTAVAIL") dualStackHost = "127.0.0.1";
  }
}

async function bindBriefly(host: string): Promise<void> {
  const server = createServer((socket) => socket.destroy());
  await once(server.listen({ host, port: 0, exclusive: true }), "listening");
  await once(server.close(), "close");
}
