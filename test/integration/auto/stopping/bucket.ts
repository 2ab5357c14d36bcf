/**
 * @module
 * A bucket in memory whose uploads can hang or be denied.
 */

import { once } from "node:events";
import { createServer, type IncomingMessage, type ServerResponse } from "node:http";
import type { AddressInfo } from "node:net";

export interface Upload {
  readonly name: string;
  readonly authorization: string;
  readonly atMs: number;
}

export class Bucket {
  readonly files: Map<string, Buffer> = new Map();
  /** Every upload that has arrived, whatever its outcome. */
  readonly uploads: Upload[] = [];
  fault: (name: string) => "hang" | "deny" | undefined = () => undefined;
  readonly #server = createServer((request, response) => void this.#respond(request, response));

  static async open(): Promise<Bucket> {
    const bucket = new Bucket();
    await once(bucket.#server.listen(0, "127.0.0.1"), "listening");
    return bucket;
  }

  get endpoint(): string {
    return `http://127.0.0.1:${(this.#server.address() as AddressInfo).port}`;
  }

  close(): void {
    this.#server.close().closeAllConnections();
  }

  async #respond(request: IncomingMessage, response: ServerResponse): Promise<unknown> {
    const name = new URL(request.url ?? "", this.endpoint).pathname.split("/")[2] ?? "";
    const body = Buffer.concat(await request.toArray().catch(() => []));
    if (request.method === "PUT") {
      this.uploads.push({ name, authorization: request.headers.authorization ?? "", atMs: performance.now() });
      const fault = this.fault(name);
      if (fault === "hang" || !request.complete) return;
      if (fault === "deny") return response.writeHead(403).end("<Error><Code>AccessDenied</Code></Error>");
      this.files.set(name, body);
    }
    if (request.method === "DELETE") this.files.delete(name);
    if (request.method !== "GET") return response.end();
    if (this.files.has(name)) return response.end(this.files.get(name));
    if (name !== "") return response.writeHead(404).end("<Error><Code>NoSuchKey</Code></Error>");
    const keys = [...this.files.keys()].map((key) => `<Contents><Key>${key}</Key></Contents>`).join("");
    return response.end(`<ListBucketResult><IsTruncated>false</IsTruncated>${keys}</ListBucketResult>`);
  }
}
