/**
 * @module
 * One request and the answer that it is owed.
 */

import { ServerResponse } from "node:http";
import type { Milestones, Ticket } from "../../../actors/ingress/request.ts";
import type { LogFields } from "../../../actors/runtime/context.ts";
import { assert } from "../../../base/errors/assert.ts";
import { type ErrorCode, errorKinds } from "../../../base/errors/codes.ts";
import type { ServiceRequest } from "../../service/request.ts";
import type { Meter, RequestKind } from "../../status/meter.ts";
import { resetConnection } from "./carrier.ts";
import { parseMinRevision, parseTimeoutMs, revisionHeaders } from "./header.ts";
import { type HttpRequest, type HttpResponse, isStreamed } from "./message.ts";
import { problemBody, problemType } from "./problem.ts";
import type { SlowRequests } from "./slow-requests.ts";

/** What all exchanges of a server share. */
export interface Accounts {
  readonly meter: Meter;
  readonly slow: SlowRequests;
  readonly router: { redirect(exchange: Exchange, httpAddr: string): void };
}

/** As a string a small body leaves in one piece with its header, which saves a twentieth of the whole request. */
const smallBodyBytes = 4096;
/** Copying so little costs less than writing it in pieces. */
const piecesTogetherBytes = 64 * 1024;
/** So long the rest of a body is waited for when the request was answered before it was here. */
const restOfBodyMs = 3_000;

export const exposedFields =
  "ETag, Content-Range, Accept-Ranges, Balsa-Cluster-Id, Balsa-Revision, Balsa-Age-Ms, Balsa-Deleted, Balsa-Lease, Location, Retry-After, Allow";

export class Exchange implements ServiceRequest {
  readonly request: HttpRequest;
  readonly #response: HttpResponse;
  readonly startedAtMs: number;
  readonly #accounts: Accounts;
  kind: RequestKind = "other";
  ticket: Ticket | undefined = undefined;
  milestones: Milestones | null = null;
  sender = "";
  /** Called with the status, for the audit log. */
  audit: ((exchange: Exchange, status: number) => void) | undefined = undefined;
  /** What it is about, for that log, where its path does not say. */
  subject = "";
  /** More fields for that log. */
  details: LogFields | undefined = undefined;
  /** The origin that the answer's CORS fields name; empty for none. */
  origin = "";
  /** Gives the response's `Balsa-Cluster-Id`, or null for none. Called when the response is written. */
  clusterId: (() => string | null) | undefined = undefined;
  /** Whether the connection ends with this answer. */
  closing = false;
  answered = false;
  /** Whether the rest of its body will never be understood. */
  brokenOff = false;
  /** Whether its client waits for `100 Continue` before it sends the body. */
  awaitsContinue = false;
  /** Whether its body is still on its way in: nothing has been asked of the node yet. */
  receiving = false;
  /** When its body was there; undefined while it is not, and for requests whose body nobody reads. */
  receivedAtMs: number | undefined = undefined;
  /** Gives back the room that its body takes; set when that is here. More than one call changes nothing. */
  releaseBody: (() => void) | undefined = undefined;
  /** Called once, when the answer is handed on to be sent. */
  onAnswered: ((exchange: Exchange) => void) | undefined = undefined;

  constructor(request: HttpRequest, response: HttpResponse, startedAtMs: number, accounts: Accounts) {
    this.request = request;
    this.#response = response;
    this.startedAtMs = startedAtMs;
    this.#accounts = accounts;
  }

  /** Where an answer is written in pieces. Only node:http's can be: the quick lane takes no request that needs it. */
  get response(): ServerResponse {
    const response = this.#response;
    assert(response instanceof ServerResponse, "an answer of the quick lane is whole when it is sent");
    return response;
  }

  get connection(): object {
    return this.request.socket;
  }

  get authorization(): string | undefined {
    return this.request.headers.authorization;
  }

  get isOpen(): boolean {
    return !this.answered && !this.request.socket.destroyed;
  }

  timeoutMs(defaultMs: number): number {
    return parseTimeoutMs(this.request.headers, defaultMs);
  }

  minRevision(): number {
    return parseMinRevision(this.request.headers);
  }

  sendError(code: ErrorCode, detail: string, revision?: number): void {
    this.refuse(code, detail, revision === undefined ? [] : revisionHeaders(revision));
  }

  redirect(httpAddr: string): void {
    this.#accounts.router.redirect(this, httpAddr);
  }

  abort(): void {
    this.request.socket.destroy();
  }

  /** Nothing speaks against the request so far: a client that waits for that is told to send the body. */
  inviteBody(): void {
    if (!this.awaitsContinue) return;
    this.awaitsContinue = false;
    this.response.writeContinue();
  }

  /** Lets the client know that its answer is being worked on. */
  signLife(): void {
    this.#response.writeProcessing();
  }

  /** `headers` is a flat list of names and values; it is extended here. At most one answer leaves. */
  send(status: number, headers: string[], body: string | Uint8Array): void {
    if (status !== 204 && status !== 304) {
      headers.push("Content-Length", String(typeof body === "string" ? Buffer.byteLength(body) : body.length));
    }
    this.sendWhole(status, headers, body);
  }

  /** As `send`, with a Content-Length that is among `headers` already. */
  sendWhole(status: number, headers: string[], body: string | Uint8Array): void {
    if (this.answered) return;
    this.begin(status, headers);
    const response = this.#response;
    if (this.#endsAheadOfBody()) this.#endAfterBody(body);
    else if (this.request.method === "HEAD" || body.length === 0) response.end();
    else if (typeof body !== "string" && body.length <= smallBodyBytes) response.end(latin1Of(body), "latin1");
    else response.end(body);
    this.#settle(status);
  }

  /** As `send`, of a body that lies in pieces: a large one leaves as it lies, and is never copied together. */
  sendPieces(status: number, headers: string[], pieces: readonly Buffer[]): void {
    const bytes = pieces.reduce((sum, piece) => sum + piece.length, 0);
    if (bytes <= piecesTogetherBytes || this.request.method === "HEAD" || this.#endsAheadOfBody())
      return this.send(status, headers, Buffer.concat(pieces));
    if (this.answered) return;
    headers.push("Content-Length", String(bytes));
    this.begin(status, headers);
    for (const piece of pieces) this.response.write(piece);
    this.finish();
  }

  /**
   * Sends the head of an answer that nobody knows the length of yet; no other answer leaves from now on. What follows is
   * written to `response`, and `finish` or `cut` ends it. `headers` is extended.
   */
  begin(status: number, headers: string[]): void {
    this.answered = true;
    // Any body may hold stored bytes: a browser must neither guess their type nor run them as a page of this node.
    if (status !== 204) headers.push("X-Content-Type-Options", "nosniff", "Content-Security-Policy", "sandbox");
    const clusterId = this.clusterId?.() ?? null;
    if (clusterId !== null) headers.push("Balsa-Cluster-Id", clusterId);
    if (this.origin !== "") {
      headers.push("Access-Control-Allow-Origin", this.origin, "Vary", "Origin");
      headers.push("Access-Control-Expose-Headers", exposedFields);
    }
    if (this.closing) headers.push("Connection", "close");
    this.#response.writeHead(status, headers);
  }

  /**
   * Answers 200 with a body that comes as things happen: the caller's to write and to end. The connection ends with it,
   * and the request is open until then. Null when there is nobody to answer, or nothing but the header to send.
   */
  stream(headers: string[]): ServerResponse | null {
    if (this.answered) return null;
    this.closing = true;
    const { response } = this;
    response.once("close", () => this.onAnswered?.(this));
    this.begin(200, headers);
    this.#account(200);
    if (this.request.method !== "HEAD") return response;
    response.end();
    return null;
  }

  /** The answer that was begun is whole. */
  finish(): void {
    this.response.end();
    this.#settle(this.response.statusCode);
  }

  /** The answer that was begun cannot be made whole: the connection ends in a way that shows it. */
  cut(): void {
    resetConnection(this.request.socket);
    this.#settle(this.response.statusCode);
  }

  #settle(status: number): void {
    this.#account(status);
    if (this.onAnswered !== undefined) this.onAnswered(this);
  }

  #account(status: number): void {
    const method = this.request.method ?? "";
    const { meter, slow } = this.#accounts;
    const nowMs = performance.now();
    const tookMs = nowMs - this.startedAtMs;
    meter.count(method, status);
    meter.record(this.kind, tookMs);
    this.audit?.(this, status);
    // A backup takes as long as its client.
    if (tookMs >= slow.thresholdMs && this.kind !== "backup") slow.onAnswered(this, status, nowMs);
    if (this.releaseBody !== undefined) this.releaseBody();
  }

  /** Whether the connection ends with this answer while the client is still sending. */
  #endsAheadOfBody(): boolean {
    const { request, brokenOff, closing } = this;
    if (request.complete || brokenOff || (this.response.shouldKeepAlive && !closing)) return false;
    return Number(request.headers["content-length"] ?? 0) > 0 || request.headers["transfer-encoding"] !== undefined;
  }

  /**
   * Sends the answer now. Closes the connection once the rest of the body has been read, or after a while. A socket that is
   * closed with unread bytes resets the connection, and the client loses the answer (RFC 9112, section 9.6).
   */
  #endAfterBody(body: string | Uint8Array): void {
    const { request, response } = this;
    if (request.method === "HEAD" || body.length === 0) response.flushHeaders();
    else response.write(body);
    const end = (): void => {
      clearTimeout(timer);
      response.end();
    };
    const timer = setTimeout(end, restOfBodyMs).unref();
    if (isStreamed(request)) request.once("close", end).resume();
  }

  /** No cache may keep it: its tag, if it has one, is that of another representation. */
  json(status: number, body: object, headers: string[] = []): void {
    headers.push("Content-Type", "application/json", "Cache-Control", "no-store");
    this.send(status, headers, JSON.stringify(body));
  }

  refuse(code: ErrorCode, detail: string, headers: string[] = []): void {
    headers.push("Content-Type", problemType);
    // No browser knows this scheme, so none asks its user for a password.
    if (code === "UNAUTHENTICATED") headers.push("WWW-Authenticate", 'Bearer realm="balsa"');
    if (code === "OVERLOADED") headers.push("Retry-After", "1");
    if (code === "UNSUPPORTED_ENCODING") headers.push("Accept-Encoding", "identity");
    this.send(errorKinds[code].status, headers, problemBody(code, detail));
  }
}

/** A character a byte, so that written as Latin-1 it is the same bytes again. */
function latin1Of(bytes: Uint8Array): string {
  return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length).toString("latin1");
}
