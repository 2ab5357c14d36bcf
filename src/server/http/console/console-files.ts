/**
 * @module
 * Serves the web console at `/ui`. Its files hold no data, so they need no token; its API requests do.
 */

import { createHash } from "node:crypto";
import { readFile } from "node:fs/promises";
import { join } from "node:path";
import { promisify } from "node:util";
import { gzip } from "node:zlib";
import type { Exchange } from "../exchange/exchange.ts";

/** The page may load its own files and call its own node, and nothing else. Trusted Types forbid `innerHTML`. */
const consolePolicy = [
  "default-src 'none'",
  "script-src 'self'",
  "style-src 'self'",
  "img-src 'self'",
  "connect-src 'self'",
  "base-uri 'none'",
  "form-action 'none'",
  "frame-ancestors 'none'",
  "require-trusted-types-for 'script'",
].join("; ");

interface Source {
  readonly name: string;
  readonly type: string;
}

const page: Source = { name: "index.html", type: "text/html; charset=utf-8" };
/** Keyed by path. No part of a request becomes a file name. */
const sources: ReadonlyMap<string, Source> = new Map([
  ["/ui", page],
  ["/ui/", page],
  ["/ui/console.js", { name: "console.js", type: "text/javascript; charset=utf-8" }],
  ["/ui/console.css", { name: "console.css", type: "text/css; charset=utf-8" }],
  ["/ui/icon.svg", { name: "icon.svg", type: "image/svg+xml" }],
]);

interface Content {
  readonly plain: Buffer;
  readonly gzipped: Buffer;
  readonly tag: string;
}

export type ConsoleExchange = Pick<Exchange, "request" | "contentPolicy" | "send" | "reject">;

/** Tells the page to offer the Playground view. */
const playgroundElement = '<meta name="balsa-playground" />';

export class ConsoleFiles {
  readonly #directory: string;
  readonly #playground: string | undefined;
  /** Each file is read and compressed on its first request, off this thread. */
  readonly #contents = new Map<Source, Promise<Content>>();

  /** `playground` is the URL of a playground's console, to which the page redirects, or `"here"` in that playground. */
  constructor(directory: string, playground?: string) {
    this.#playground = playground;
    this.#directory = directory;
  }

  /** Returns false, and does not respond, if the request is not for the console. */
  serve(exchange: ConsoleExchange, path: string): boolean {
    const { method, headers } = exchange.request;
    const isRead = method === "GET" || method === "HEAD";
    if (path === "/" && isRead && accepts(headers.accept, "text/html")) {
      exchange.send(302, ["Location", "/ui", "Cache-Control", "no-store"], "");
      return true;
    }
    const source = sources.get(path);
    if (source === undefined) return false;
    if (!isRead) exchange.reject("METHOD_NOT_ALLOWED", "this path takes GET, HEAD", ["Allow", "GET, HEAD"]);
    else if (source === page && this.#playground !== undefined && this.#playground !== "here")
      exchange.send(302, ["Location", this.#playground, "Cache-Control", "no-store"], "");
    else void this.#send(exchange, source);
    return true;
  }

  async #send(exchange: ConsoleExchange, source: Source): Promise<void> {
    const isMarked = source === page && this.#playground === "here";
    const loading = this.#contents.get(source) ?? load(join(this.#directory, source.name), isMarked);
    this.#contents.set(source, loading);
    const content = await loading.catch(() => undefined);
    if (content === undefined) {
      this.#contents.delete(source);
      const detail = `this installation lacks dist/console/${source.name}; \`npm run build\` creates it`;
      return exchange.reject("ROUTE_NOT_FOUND", detail);
    }
    const request = exchange.request.headers;
    const headers = ["ETag", content.tag, "Cache-Control", "no-cache", "Vary", "Accept-Encoding"];
    exchange.contentPolicy = consolePolicy;
    if (request["if-none-match"]?.includes(content.tag) === true) return exchange.send(304, headers, "");
    // With `no-referrer`, a browser may send `Origin: null`, which the guard rejects.
    headers.push("Content-Type", source.type, "Referrer-Policy", "same-origin");
    if (!accepts(request["accept-encoding"], "gzip")) return exchange.send(200, headers, content.plain);
    exchange.send(200, [...headers, "Content-Encoding", "gzip"], content.gzipped);
  }
}

async function load(file: string, isMarked: boolean): Promise<Content> {
  const bytes = await readFile(file);
  const plain = isMarked ? Buffer.from(bytes.toString().replace("</head>", `${playgroundElement}</head>`)) : bytes;
  // Weak, because both encodings share it.
  const tag = `W/"${createHash("sha256").update(plain).digest("base64url").slice(0, 22)}"`;
  return { plain, gzipped: await promisify(gzip)(plain), tag };
}

/** Whether the header lists `name` itself, with a weight above 0. A wildcard does not count. */
function accepts(header: string | string[] | undefined, name: string): boolean {
  return String(header ?? "")
    .toLowerCase()
    .split(",")
    .some((part) => part.split(";")[0]?.trim() === name && !/;\s*q=0(\.0*)?\s*$/.test(part));
}
