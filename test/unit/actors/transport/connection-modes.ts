/**
 * @module
 * Runs the same tests over plain and TLS connections. Certificates are created once.
 */

import { connect, createServer, type Server, type Socket } from "node:net";
import { connect as connectTls, createServer as createTlsServer } from "node:tls";
import { after, before } from "mocha";
import type { Address } from "../../../../src/base/address/address.ts";
import { createCa, issueNode, type KeyPair } from "../../../../src/base/tls/certificate-authority.ts";
import type { Credentials } from "../../../../src/base/tls/credentials.ts";
import type { PortTls } from "../../../../src/base/tls/mode.ts";

const ids = ["n1", "n2", "n3", "n9"] as const;

/** Null: connections are plain. */
let currentCredentials: ReadonlyMap<string, Credentials> | null = null;
let made: Promise<ReadonlyMap<string, Credentials>> | undefined;

interface ConnectionMode {
  readonly words: string;
  /** Selects this mode for the tests of the enclosing `describe`. */
  use(): void;
}

/** The same tests run in each mode. */
export const connectionModes: readonly ConnectionMode[] = [
  { words: "without TLS", use: () => undefined },
  {
    words: "over TLS",
    use: () => {
      before(async () => {
        made ??= makeCredentials();
        currentCredentials = await made;
      });
      after(() => {
        currentCredentials = null;
      });
    },
  },
];

export function credentialsBy(authority: KeyPair, { certificate, key }: KeyPair): Credentials {
  return { cert: certificate, key, ca: authority.certificate };
}

/** The TLS configuration of node `id` in the current mode. */
export function tlsOf(id: string): PortTls {
  return currentCredentials === null ? { mode: "off" } : { mode: "required", credentials: credentialsOf(id) };
}

/** A server that poses as node `id`. */
export function serverOf(id: string, onConnection: (socket: Socket) => void): Server {
  return currentCredentials === null ? createServer(onConnection) : createTlsServer(credentialsOf(id), onConnection);
}

/** A connection that poses as node `id`. `raw` is the underlying TCP socket. */
export function socketOf(id: string, { host, port }: Address): { readonly socket: Socket; readonly raw: Socket } {
  const raw = connect(port, host).on("error", () => undefined);
  if (currentCredentials === null) return { socket: raw, raw };
  return { socket: connectTls({ ...credentialsOf(id), socket: raw, checkServerIdentity: () => undefined }), raw };
}

function credentialsOf(id: string): Credentials {
  const credentials = currentCredentials?.get(id);
  if (credentials === undefined) throw new RangeError(`no certificate is made for ${id}`);
  return credentials;
}

async function makeCredentials(): Promise<ReadonlyMap<string, Credentials>> {
  const authority = await createCa();
  const issued = ids.map(async (id) => {
    return [id, credentialsBy(authority, await issueNode(authority, { id, hosts: ["127.0.0.1"] }))] as const;
  });
  return new Map(await Promise.all(issued));
}
