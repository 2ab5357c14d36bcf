/**
 * @module
 * A Watch stream without a socket, whose client can stop reading.
 */

import { ByteBudget } from "../../../../src/base/async/byte-budget.ts";
import type { EtcdContext } from "../../../../src/etcd/context.ts";
import { EtcdError, fromServiceError } from "../../../../src/etcd/errors.ts";
import type { RequestOf } from "../../../../src/etcd/methods.ts";
import type { Decoded } from "../../../../src/etcd/schema/types.ts";
import { largeRevisionBytesMax } from "../../../../src/etcd/watch/large-revisions.ts";
import type { WatchResponse, WatchRpc } from "../../../../src/etcd/watch/output.ts";
import { eventBytes } from "../../../../src/etcd/watch/sink.ts";
import { EtcdWatchStream } from "../../../../src/etcd/watch/stream.ts";
import type { Call } from "../../../../src/server/service/auth/access.ts";
import { untilTrue } from "../../../support/until.ts";
import { type TestNode, TestRequest, textOf } from "../../server/service/support.ts";

export const requestBytesMax = 1000;

type CreateOptions = Partial<Omit<Decoded<"WatchCreateRequest">, "key" | "rangeEnd">> & { readonly end?: string };

export class TestStream {
  readonly responses: WatchResponse[] = [];
  /** The text of the error that ended the stream, or "aborted". */
  endedWith: string | undefined;
  backlog = 0;
  requestBytes = 10;
  onDrained: (() => void) | undefined;
  isStalled = false;
  readonly #node: TestNode;
  readonly #token: string | undefined;
  readonly #stream: EtcdWatchStream;
  readonly #requests: Partial<RequestOf<"Watch">>[] = [];
  #isPaused = false;
  #isReading = false;

  constructor(node: TestNode, options: { readonly token?: string; readonly largeRevisions?: ByteBudget } = {}) {
    this.#node = node;
    this.#token = options.token;
    const context = {
      service: node.service,
      options: { keyBytesMax: 16, requestBytesMax },
      header: (revision: number) => ({ revision }),
    } as Partial<EtcdContext> as EtcdContext;
    const rpc = this as Partial<WatchRpc> as WatchRpc;
    this.#stream = new EtcdWatchStream(context, rpc, options.largeRevisions ?? new ByteBudget(largeRevisionBytesMax));
  }

  create(key: string, { end = "", ...options }: CreateOptions = {}): this {
    const defaults = {
      startRevision: 0,
      progressNotify: false,
      filters: [],
      prevKv: false,
      watchId: 0n,
      fragment: false,
    };
    return this.request({
      createRequest: { ...defaults, ...options, key: Buffer.from(key), rangeEnd: Buffer.from(end) },
    });
  }

  request(request: Partial<RequestOf<"Watch">>): this {
    this.#requests.push(request);
    if (!this.#isPaused) this.resume();
    return this;
  }

  /** Waits for that many responses, and removes all that have arrived. */
  async take(count: number): Promise<readonly string[]> {
    await untilTrue(`${count} responses`, () => this.responses.length >= count);
    return this.responses.splice(0).map(describe);
  }

  /** The client reads everything sent so far, and all later responses. */
  drain(): void {
    this.isStalled = false;
    this.backlog = 0;
    this.onDrained?.();
  }

  get isOpen(): boolean {
    return this.endedWith === undefined;
  }

  send(response: WatchResponse): boolean {
    if (!this.isOpen) return false;
    this.responses.push(response);
    if (this.isStalled) for (const event of response.events ?? []) this.backlog += eventBytes(event);
    return !this.isStalled;
  }

  pause(): void {
    this.#isPaused = true;
  }

  resume(): void {
    this.#isPaused = false;
    if (this.#isReading) return;
    this.#isReading = true;
    while (!this.#isPaused && this.isOpen && this.#requests.length > 0)
      this.#stream.onMessage(this.#requests.shift() as RequestOf<"Watch">);
    this.#isReading = false;
  }

  /** The requests that the stream has not taken yet. */
  get unread(): number {
    return this.#requests.length;
  }

  operation(onCall: (call: Call) => void, onError: (error: EtcdError) => void = (error) => this.fail(error)): void {
    const request = new TestRequest(this.#token === undefined ? {} : { token: this.#token });
    request.sendError = (code, detail) => onError(fromServiceError(code as EtcdError["code"], detail));
    request.abort = () => this.abort();
    const { service } = this.#node;
    try {
      const call = service.auth.authenticate(request);
      if (call === undefined) service.auth.authenticateLater(request, onCall);
      else onCall(call);
    } catch (error) {
      service.fail(request, error);
    }
  }

  fail(error: unknown): void {
    if (!(error instanceof EtcdError)) throw error;
    this.#close(error.message);
  }

  abort(): void {
    this.#close("aborted");
  }

  #close(reason: string): void {
    if (!this.isOpen) return;
    this.endedWith = reason;
    this.#stream.close();
  }
}

/** `ID@REVISION`, then the flags and events. A deletion is `-KEY`, and `<` precedes the previous value. */
function describe(response: WatchResponse): string {
  const { watchId, header, compactRevision, cancelReason, events = [] } = response;
  const flags = (["created", "canceled", "fragment"] as const).filter((flag) => response[flag] === true);
  const changes = events.map(({ type, kv, prevKv }) => {
    const previous = prevKv?.value === undefined ? "" : `<${textOf(prevKv.value)}`;
    return `${type === 1 ? "-" : ""}${textOf(kv?.key ?? new Uint8Array())}${kv?.modRevision}${previous}`;
  });
  const compacted = compactRevision === undefined ? undefined : `compacted ${compactRevision}`;
  return [`${watchId}@${header?.revision}`, ...flags, compacted, cancelReason, ...changes].filter(Boolean).join(" ");
}
