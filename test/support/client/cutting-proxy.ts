/**
 * @module
 * A proxy that ends one response early. As in HTTP/1.0, only the end of the connection delimits a page or a stream.
 */

import { request, type ServerResponse } from "node:http";
import { guardRequest } from "../../../src/base/http/guard-request.ts";
import { type RecordedRequest, startFakeNode } from "./fake-node.ts";

export interface Cut {
  /** The response's position among the pages and streams, from 0. */
  readonly response: number;
  /** The number of bytes of its body that pass. */
  readonly offset: number;
  readonly kind: "close" | "reset";
}

export interface ProxyPlan {
  readonly cut?: Cut;
}

export interface CuttingProxy {
  readonly endpoint: string;
  /** Applies to the requests from now on. Returns a list that receives the bodies of their pages and streams. */
  follow(plan: ProxyPlan): readonly Buffer[];
  close(): Promise<void>;
}

const pagesAndStreams = /^\/(?:keys|lease|snapshot|watch)(?:\?|$)/;

export async function startCuttingProxy(url: string): Promise<CuttingProxy> {
  let current: ProxyPlan = {};
  let bodies: Buffer[] = [];
  const server = await startFakeNode((incoming, outgoing) => forward(url, incoming, outgoing, current, bodies));
  return {
    ...server,
    follow(plan) {
      current = plan;
      bodies = [];
      return bodies;
    },
  };
}

function forward(
  url: string,
  { method, path, headers, body }: RecordedRequest,
  outgoing: ServerResponse,
  { cut }: ProxyPlan,
  bodies: Buffer[],
): void {
  // A batch would hide its pages.
  const { "balsa-batch": _batch, ...forwarded } = headers;
  const position = pagesAndStreams.test(path) ? bodies.push(Buffer.alloc(0)) - 1 : undefined;
  const upstream = guardRequest(request(url + path, { method, headers: forwarded }));
  outgoing.on("close", () => upstream.destroy());
  upstream.on("error", () => outgoing.destroy()).end(body);
  upstream.on("response", (response) => {
    const { statusCode = 502 } = response.on("error", () => outgoing.destroy());
    if (position === undefined) return void response.pipe(outgoing.writeHead(statusCode, response.headers));
    const { "content-length": _length, "transfer-encoding": _encoding, ...fields } = response.headers;
    outgoing.removeHeader("transfer-encoding");
    outgoing.writeHead(statusCode, { ...fields, connection: "close" }).flushHeaders();
    response.on("end", () => outgoing.end());
    response.on("data", (chunk: Buffer) => {
      const before = bodies[position] ?? Buffer.alloc(0);
      bodies[position] = Buffer.concat([before, chunk]);
      if (cut?.response !== position || before.length + chunk.length < cut.offset) return void outgoing.write(chunk);
      response.removeAllListeners("data").removeAllListeners("end");
      const last = chunk.subarray(0, cut.offset - before.length);
      if (cut.kind === "close") outgoing.end(last);
      else outgoing.write(last, () => setImmediate(() => outgoing.socket?.resetAndDestroy()));
    });
  });
}

/** Cuts at the start, the middle and the last byte of each body, and on both sides of each line end. */
export function cutsOf(bodies: readonly Buffer[]): Cut[] {
  return bodies.flatMap((body, response) => {
    const lineEnds = [...body.toString("latin1").matchAll(/\n/g)].flatMap(({ index }) => [index, index + 1]);
    const offsets = new Set([0, body.length >> 1, Math.max(0, body.length - 1), ...lineEnds]);
    return [...offsets].flatMap((offset) => (["close", "reset"] as const).map((kind) => ({ response, offset, kind })));
  });
}
