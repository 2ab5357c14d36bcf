/**
 * @module
 * The HTTP port of a node that waits for a resync. Its actors cannot start without a log, and the wait may be long. So
 * main serves the probes, the status and the repair metric meanwhile, and rejects every other request with 503.
 */

import { createServer, type IncomingMessage, type Server, type ServerResponse } from "node:http";
import type { Socket } from "node:net";
import { repairKinds, repairMetric } from "../../actors/protocol/status.ts";
import type { Address } from "../../base/address/address.ts";
import { BalsaError } from "../../base/errors/balsa-error.ts";
import { type ErrorCode, errorKinds } from "../../base/errors/codes.ts";
import type { PortTls } from "../../base/tls/mode.ts";
import { onFirstByte, SecureServer } from "../../base/tls/secure-server.ts";
import { peerField } from "../../server/cache/peers.ts";
import { interceptConnections } from "../../server/http/connection/serve-http.ts";
import { problemBody, problemType, rawProblem } from "../../server/http/exchange/problem.ts";
import { Guard } from "../../server/http/guard/guard.ts";
import { addressesOf } from "../options/addresses.ts";
import type { NodeOptions } from "../options/options.ts";
import { packageVersion } from "../package-files.ts";

const connectionsMax = 64;
/** Each connection carries one request, and is closed after this long in any case. */
const connectionMsMax = 5_000;
const waiting = "this node has lost data, and waits for its cluster to resync it";

interface Reply {
  readonly status: number;
  readonly type: string;
  readonly body: string;
}

export class RepairServer {
  readonly #options: NodeOptions;
  readonly #detail: () => string;
  readonly #guard: Guard;
  readonly #server: Server;
  readonly #sockets = new Set<Socket>();

  /** `detail` returns what the repair is waiting for now. */
  constructor(options: NodeOptions, tls: PortTls, detail: () => string) {
    this.#options = options;
    this.#detail = detail;
    const advertised = addressesOf(options).httpAdvertise.replace(/:\d+$/, "");
    this.#guard = new Guard({
      allowedHosts: [...options.allowedHosts, advertised],
      corsOrigins: options.corsOrigins,
      tls,
    });
    this.#server = createServer({ requireHostHeader: false }, (request, response) =>
      this.#onRequest(request, response),
    );
    this.#server.maxConnections = connectionsMax;
    const accept = acceptorOf(tls, interceptConnections(this.#server));
    this.#server.on("connection", (socket) => {
      const timer = setTimeout(() => socket.destroy(), connectionMsMax);
      this.#sockets.add(socket);
      socket.on("error", () => undefined); // The socket closes itself.
      socket.once("close", () => {
        clearTimeout(timer);
        this.#sockets.delete(socket);
      });
      accept(socket);
    });
  }

  /** Rejects if the address cannot be bound. */
  listen({ host, port }: Address): Promise<void> {
    return new Promise((resolve, reject) => {
      this.#server.on("error", reject);
      this.#server.listen({ host, port }, resolve);
    });
  }

  /** Resolves once the port is free for the ingress actor. */
  close(): Promise<void> {
    return new Promise((resolve) => {
      this.#server.close(() => resolve());
      for (const socket of this.#sockets) socket.destroy();
    });
  }

  #onRequest(request: IncomingMessage, response: ServerResponse): void {
    const { status, type, body } = this.#replyTo(request);
    response.writeHead(status, { "Content-Type": type, "Cache-Control": "no-store", Connection: "close" }).end(body);
  }

  #replyTo(request: IncomingMessage): Reply {
    try {
      this.#guard.admit(request);
    } catch (error) {
      if (error instanceof BalsaError) return problem(error.code, error.message);
      throw error;
    }
    const { method, url = "", headers } = request;
    // A member asks this node to forget a cached value, and it has none.
    if (method === "DELETE" && url.startsWith("/_geecache/") && headers[peerField] !== undefined) return json(204, {});
    const [path] = method === "GET" || method === "HEAD" ? url.split("?") : [];
    if (path === "/livez") return json(200, { live: true });
    if (path === "/readyz")
      return json(503, { ready: false, checks: [{ name: "resync", ok: false, detail: waiting }] });
    // Tokens are stored in the state, so none can be verified now.
    if (this.#options.tokens === "required") return problem("NO_LEADER", waiting);
    if (path === "/status") return json(200, this.#status());
    if (path === "/metrics") return { status: 200, type: "text/plain; version=0.0.4; charset=utf-8", body: metrics() };
    return problem("NO_LEADER", waiting);
  }

  /**
   * Omits the cluster id, so that other nodes, including older releases, do not use this one as a source of members.
   */
  #status(): object {
    return {
      id: this.#options.id,
      clusterId: null,
      role: "repairing",
      leader: null,
      members: [],
      alarms: [],
      repairs: [{ kind: "resync", detail: this.#detail() }],
      version: packageVersion(),
    };
  }
}

/** Returns the function that passes a new connection to `serveHttp`, with TLS as the port's mode demands. */
function acceptorOf(tls: PortTls, serveHttp: (socket: Socket) => void): (socket: Socket) => void {
  if (tls.mode === "off") return serveHttp;
  const { cert, key } = tls.credentials;
  const secure = new SecureServer({ cert, key, minVersion: "TLSv1.2" }, () => undefined);
  return (socket) =>
    onFirstByte(socket, (isTls) => {
      if (isTls) secure.accept(socket, serveHttp);
      else if (tls.mode === "both") serveHttp(socket);
      else socket.resume().end(rawProblem("BAD_REQUEST", "this port accepts only TLS: use https://"));
    });
}

function metrics(): string {
  const { name, help } = repairMetric;
  const samples = repairKinds.map((kind) => `${name}{kind="${kind}"} ${kind === "resync" ? 1 : 0}\n`);
  return `# HELP ${name} ${help}\n# TYPE ${name} gauge\n${samples.join("")}`;
}

function json(status: number, body: object): Reply {
  return { status, type: "application/json", body: JSON.stringify(body) };
}

function problem(code: ErrorCode, detail: string): Reply {
  return { status: errorKinds[code].status, type: problemType, body: problemBody(code, detail) };
}
