/**
 * @module
 * The facts about this machine's network from which an instance chooses its addresses.
 */

import { createSocket } from "node:dgram";
import { once } from "node:events";
import { connect, createServer, isIP } from "node:net";
import { type Address, isLoopback } from "../../base/address/address.ts";
import { sleep } from "../../base/async/timer.ts";
import { resolveHost } from "../../base/dns/lookup.ts";
import { interfaceIps } from "../../cluster/host/interfaces.ts";
import { errorCode } from "../../storage/disk/files.ts";

const connectMsMax = 1_000;

/** What the choice needs to know about this machine. */
export interface Network {
  /** The IP addresses of a host; none if it cannot be resolved. */
  resolve(host: string): Promise<readonly string[]>;
  isLocal(ip: string): boolean;
  /** This machine's address on the route to `ip`; undefined if there is no route. */
  sourceFor(ip: string): Promise<string | undefined>;
  /**
   * Connects to these IP addresses, and sends nothing. Returns this machine's address in the connection to the first one
   * in the list that accepts; undefined if none does in time, or `signal` aborts.
   */
  acceptedSource(peers: readonly Address[], signal?: AbortSignal): Promise<string | undefined>;
  /** Listens briefly. Returns the port, which the system chooses for port 0, or an error code. */
  probe(address: Address): Promise<number | string>;
}

export const machine: Network = {
  resolve: (host) => resolveHost(host).catch(() => []),

  isLocal: (ip) => isLoopback(ip) || interfaceIps().includes(ip),

  // Connecting a UDP socket selects a route, and sends nothing.
  async sourceFor(ip) {
    const socket = createSocket(isIP(ip) === 6 ? "udp6" : "udp4");
    try {
      await once(socket.bind({ exclusive: true }), "listening");
      socket.connect(1, ip);
      await once(socket, "connect");
      return socket.address().address;
    } catch {
      return undefined;
    } finally {
      socket.close();
    }
  },

  async acceptedSource(peers, signal) {
    const sources: (string | undefined)[] = peers.map(() => undefined);
    const sockets = peers.map(({ host, port }) => connect({ host, port }).on("error", () => undefined));
    const attempts = sockets.map((socket, at) =>
      once(socket, "connect").then(
        () => (sources[at] = socket.localAddress),
        () => undefined,
      ),
    );
    // In the list's order, so that the IP family does not depend on which peer is faster.
    const untilFirstAccepts = async (): Promise<void> => {
      for (const attempt of attempts) if ((await attempt) !== undefined) return;
    };
    await sleep(connectMsMax, signal, { until: untilFirstAccepts() });
    for (const socket of sockets) socket.destroy();
    return sources.find((source) => source !== undefined);
  },

  async probe(address) {
    const server = createServer((socket) => socket.destroy());
    try {
      await once(server.listen({ ...address, exclusive: true }), "listening");
    } catch (cause) {
      return errorCode(cause);
    }
    const bound = server.address();
    await once(server.close(), "close");
    return typeof bound === "object" && bound !== null ? bound.port : address.port;
  },
};
