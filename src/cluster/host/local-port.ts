/**
 * @module
 * The main thread's end of the channel that carries requests to a node in this process. It saves a request the costs of
 * TCP, TLS and HTTP, on both threads.
 */

import { scheduler } from "node:timers/promises";
import { localBodyBytesMax, type RequestMessage, type ResponseMessage } from "../../actors/protocol/main-ingress.ts";
import { IdMap } from "../../base/async/id-map.ts";
import { messageOf } from "../../base/errors/caught.ts";
import { CompleteResponse, parseHeaderLines } from "../../client/transport/complete-response.ts";
import type { ReadCache } from "../../client/transport/read-cache.ts";
import { TransportError, type TransportRequest, type TransportResponse } from "../../client/transport/transport.ts";
import { LocalStream } from "./local-stream.ts";
import type { ReadCaches } from "./recent-reads.ts";

export interface RequestChannel {
  send(messages: readonly RequestMessage[]): void;
}

interface Pending {
  readonly request: TransportRequest;
  readonly resolve: (response: TransportResponse) => void;
  readonly reject: (error: TransportError) => void;
  readonly onEnd: () => void;
  readonly pieces: Uint8Array[];
  /** Takes the pieces, once a stream has started. */
  stream: LocalStream | undefined;
}

const noBody = new Uint8Array(0);

/** It does not keep the process alive: the timeout of a request in the foreground does. */
export class LocalPort {
  /** False once the node is stopping. Requests then take the network, which tells whether they were sent. */
  isOpen = true;
  readonly #connect: () => Promise<RequestChannel>;
  #readCaches: ReadCaches | undefined;
  #channel: RequestChannel | undefined;
  /** By id, in the order of the calls. */
  readonly #pending = new IdMap<Pending>();
  #lastId = 0;
  /** The requests up to this id were sent. */
  #sentId = 0;
  /** About requests that were sent. */
  #unsentNotices: RequestMessage[] = [];
  #isFlushDue = false;

  /** `connect` is called for the first request. */
  constructor(connect: () => Promise<RequestChannel>, readCaches?: ReadCaches) {
    this.#connect = connect;
    this.#readCaches = readCaches;
  }

  /** A node that stops or has failed serves nothing from memory. */
  get readCache(): ReadCache | undefined {
    return this.isOpen ? this.#readCaches?.current() : undefined;
  }

  /** `onEnd` is called when the response is complete, or has failed. */
  request(request: TransportRequest, onEnd: () => void): Promise<TransportResponse> {
    return new Promise((resolve, reject) => {
      const id = ++this.#lastId;
      this.#pending.add(id, { request, resolve, reject, onEnd, pieces: [], stream: undefined });
      this.#flushSoon();
      request.cancellation.onEnd(() => {
        if (!this.#fail(id, messageOf(request.cancellation.reason)) || id > this.#sentId) return;
        this.#notify({ kind: "cancel", id });
      });
    });
  }

  onMessage(message: ResponseMessage): void {
    if (message.kind === "reset") return void this.#fail(message.id, "the node reset the request");
    const { id } = message;
    const pending = this.#pending.get(id);
    if (pending === undefined) return;
    if (message.kind === "head") {
      const onRead = (bytes: number): void => this.#notify({ kind: "read", id, bytes });
      pending.stream = new LocalStream(message.status, headersOf(message), onRead);
      return pending.resolve(pending.stream);
    }
    if (pending.stream === undefined) pending.pieces.push(message.body);
    else pending.stream.add(message.body);
    if (message.kind === "piece") return;
    this.#pending.delete(id);
    pending.onEnd();
    if (pending.stream !== undefined) return pending.stream.end();
    // A copy, so that the body does not retain its frame.
    pending.resolve(new CompleteResponse(message.status, headersOf(message), Buffer.concat(pending.pieces)));
  }

  /** Fails the pending requests. Call it once ingress has stopped. */
  close(): void {
    this.isOpen = false;
    this.#readCaches = undefined;
    for (const id of this.#pending.keys()) this.#fail(id, "the node has stopped");
  }

  /** Returns whether the request was pending. */
  #fail(id: number, why: string): boolean {
    const pending = this.#pending.get(id);
    if (pending === undefined) return false;
    const error = new TransportError(why, id <= this.#sentId);
    pending.reject(error);
    pending.stream?.end(error);
    pending.onEnd();
    return this.#pending.delete(id);
  }

  #notify(notice: RequestMessage): void {
    this.#unsentNotices.push(notice);
    this.#flushSoon();
  }

  /** The requests of one event-loop iteration share a frame. */
  #flushSoon(): void {
    if (this.#isFlushDue) return;
    this.#isFlushDue = true;
    // Not `setImmediate`, which the fake timers of test runners replace.
    scheduler
      .yield()
      .then(async () => this.#flush((this.#channel ??= await this.#connect())))
      .catch(() => this.close());
  }

  #flush(channel: RequestChannel): void {
    this.#isFlushDue = false;
    let frame: RequestMessage[] = this.#unsentNotices.splice(0);
    let frameBytes = 0;
    while (this.#sentId < this.#lastId) {
      const id = ++this.#sentId;
      const request = this.#pending.get(id)?.request;
      if (request === undefined) continue;
      const { method, path, headers, isStream = false, body: { buffer, byteOffset, length } = noBody } = request;
      // The encoder recognizes only the byte arrays of its own realm, and test runners have several.
      const body = new Uint8Array(buffer, byteOffset, length);
      frame.push({ kind: "request", id, method, path, headers, body, isStream });
      frameBytes += length;
      if (frameBytes < localBodyBytesMax) continue;
      channel.send(frame);
      frame = [];
      frameBytes = 0;
    }
    channel.send(frame);
  }
}

function headersOf({ headers }: { readonly headers: string }): ReadonlyMap<string, string> {
  return parseHeaderLines(headers.split("\n"));
}
