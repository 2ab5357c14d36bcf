/**
 * @module
 * A DNS server on loopback with the A records of one name, as a headless Service of Kubernetes has.
 */

import { createSocket } from "node:dgram";
import { once } from "node:events";
import { AUTHORITATIVE_ANSWER, decode, encode } from "dns-packet";

/** The response code for a name that does not exist. */
const nameError = 3;

export interface DnsServer {
  /** For `dns.setServers`. */
  readonly address: string;
  /** The IPv4 addresses of the name. Changes take effect at once. */
  readonly records: Set<string>;
  close(): void;
}

export async function startDnsServer(name: string): Promise<DnsServer> {
  const records = new Set<string>();
  const socket = createSocket("udp4", (message, { address, port }) => {
    const { id, questions = [] } = decode(message);
    const [question] = questions;
    const exists = question?.name.toLowerCase() === name && records.size > 0;
    const found = exists && question.type === "A" ? [...records] : [];
    const answers = found.map((data) => ({ type: "A", name: question?.name ?? name, ttl: 1, data }) as const);
    const flags = AUTHORITATIVE_ANSWER | (exists ? 0 : nameError);
    socket.send(encode({ type: "response", id, flags, questions, answers }), port, address);
  });
  await once(socket.bind(0, "127.0.0.1"), "listening");
  return { address: `127.0.0.1:${socket.address().port}`, records, close: () => void socket.close() };
}
