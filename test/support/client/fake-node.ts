/**
 * @module
 * An HTTP server on loopback, optionally with TLS, that responds as a test tells it and records its requests.
 */

import { createServer, type IncomingMessage, type Server, type ServerResponse } from "node:http";
import { createServer as createSecureServer } from "node:https";
import { type PeerCertificate, TLSSocket } from "node:tls";

export interface RecordedRequest {
  readonly method: string;
  /** The request target, as received. */
  readonly path: string;
  readonly headers: IncomingMessage["headers"];
  readonly body: Uint8Array;
  /** The name in the client's certificate, if the node requested one and trusts it. */
  readonly client: string | undefined;
}

/** PEM. With `ca`, the node requests a client certificate signed by it. */
export interface FakeTls {
  readonly cert: string;
  readonly key: string;
  readonly ca?: string;
}

export type Respond = (requested: RecordedRequest, response: ServerResponse) => void;

export interface FakeNode {
  readonly endpoint: string;
  readonly requests: readonly RecordedRequest[];
  close(): Promise<void>;
}

export async function startFakeNode(respond: Respond, tls?: FakeTls): Promise<FakeNode> {
  const requests: RecordedRequest[] = [];
  const onRequest = (request: IncomingMessage, response: ServerResponse): void => {
    const chunks: Uint8Array[] = [];
    request.on("data", (chunk: Uint8Array) => chunks.push(chunk));
    request.on("end", () => {
      const { method = "", url: path = "", headers } = request;
      const one = { method, path, headers, body: Buffer.concat(chunks), client: clientOf(request) };
      requests.push(one);
      respond(one, response);
    });
  };
  const server =
    tls === undefined
      ? createServer(onRequest)
      : createSecureServer({ ...tls, requestCert: tls.ca !== undefined, rejectUnauthorized: false }, onRequest);
  const port = await listen(server);
  const scheme = tls === undefined ? "http" : "https";
  return { endpoint: `${scheme}://127.0.0.1:${port}`, requests, close: () => close(server) };
}

/** A resumed session counts as authorized even without a client certificate. Only a name shows that there is one. */
function clientOf({ socket }: IncomingMessage): string | undefined {
  if (!(socket instanceof TLSSocket) || !socket.authorized) return undefined;
  const { subject }: Partial<PeerCertificate> = socket.getPeerCertificate();
  return subject === undefined ? undefined : String(subject.CN);
}

/** An endpoint without a listener: its port was free a moment ago. */
export async function unusedEndpoint(): Promise<string> {
  const server = createServer();
  const port = await listen(server);
  await close(server);
  return `http://127.0.0.1:${port}`;
}

export function problem(response: ServerResponse, status: number, code: string, outcome: string): void {
  response.writeHead(status, { "content-type": "application/problem+json" });
  response.end(JSON.stringify({ type: "about:blank", title: code, status, code, detail: `it was ${code}`, outcome }));
}

export function respondJson(response: ServerResponse, status: number, body: unknown, revision = 9): void {
  response.writeHead(status, { "content-type": "application/json", "balsa-revision": String(revision) });
  response.end(JSON.stringify(body));
}

function listen(server: Server): Promise<number> {
  return new Promise((resolve) => {
    server.listen(0, "127.0.0.1", () => {
      const address = server.address();
      resolve(typeof address === "object" && address !== null ? address.port : 0);
    });
  });
}

function close(server: Server): Promise<void> {
  return new Promise((resolve) => {
    server.close(() => resolve());
    server.closeAllConnections();
  });
}
