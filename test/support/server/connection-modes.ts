/**
 * @module
 * Runs the same HTTP server tests over plain and TLS connections.
 */

import { type ClientRequest, type IncomingMessage, type RequestOptions, request as requestPlain } from "node:http";
import { request as requestSecure } from "node:https";
import { connect as connectPlain, type Socket } from "node:net";
import { connect as connectSecure } from "node:tls";
import { after, before, describe } from "mocha";
import type { PortTls } from "../../../src/base/tls/mode.ts";
import { makeCa, makeNodeCertificate } from "../certificates.ts";

const authority = makeCa();
const { cert, key } = makeNodeCertificate(authority, "n1");
const credentials = { cert, key };

interface ConnectionMode {
  readonly titleSuffix: string;
  readonly tls: PortTls;
  /** Whether clients speak TLS. */
  readonly isSecure: boolean;
}

const plain: ConnectionMode = { titleSuffix: "", tls: { mode: "off" }, isSecure: false };

const connectionModes: readonly ConnectionMode[] = [
  plain,
  { titleSuffix: ", over TLS", tls: { mode: "required", credentials }, isSecure: true },
  { titleSuffix: ", beside TLS", tls: { mode: "both", credentials }, isSecure: false },
];

let present = plain;

/** Like `describe`, once for each connection mode. */
export function describeEachMode(title: string, define: (way: ConnectionMode) => void): void {
  for (const way of connectionModes) {
    describe(title + way.titleSuffix, () => {
      before(() => {
        present = way;
      });
      after(() => {
        present = plain;
      });
      define(way);
    });
  }
}

/** The TLS configuration for servers started in the current mode. */
export function currentTls(): PortTls {
  return present.tls;
}

/** Also returns the TCP socket: the same socket, or the one underneath TLS. */
export function connect(port: number): { readonly socket: Socket; readonly carrier: Socket } {
  const carrier = connectPlain({ port, host: "127.0.0.1" });
  if (!present.isSecure) return { socket: carrier, carrier };
  carrier.on("error", () => undefined);
  return { socket: connectSecure({ socket: carrier, host: "localhost", ca: authority.cert }), carrier };
}

export function startRequest(options: RequestOptions, onResponse?: (response: IncomingMessage) => void): ClientRequest {
  return present.isSecure
    ? requestSecure({ ...options, servername: "localhost", ca: authority.cert }, onResponse)
    : requestPlain(options, onResponse);
}
