/**
 * @module
 * The service without sockets: a protocol that records what it is given, and a backend that applies writes in memory.
 */

import { createHash } from "node:crypto";
import type { IngressRequest, Milestones, RequestOutcome, Ticket } from "../../../../src/actors/ingress/request.ts";
import { changedMetadataMessage } from "../../../../src/actors/store/state.ts";
import { encode } from "../../../../src/base/cbor/codec.ts";
import type { Command, Operation } from "../../../../src/kv/command.ts";
import type { RangeRead } from "../../../../src/kv/ranges/transaction.ts";
import { afterRevision } from "../../../../src/kv/rows/keys.ts";
import type { KeyItem } from "../../../../src/kv/rows/record.ts";
import { tokenToWire } from "../../../../src/kv/token.ts";
import { rangeOfPrefix } from "../../../../src/kv/transaction.ts";
import type { Call } from "../../../../src/server/service/auth/access.ts";
import type { DispatchOptions } from "../../../../src/server/service/dispatcher.ts";
import type { RangeOptions } from "../../../../src/server/service/kv.ts";
import type { ServiceOptions } from "../../../../src/server/service/options.ts";
import type { PageSink, ReadFreshness } from "../../../../src/server/service/reads.ts";
import type { ServiceRequest } from "../../../../src/server/service/request.ts";
import { Service } from "../../../../src/server/service/service.ts";
import type { ChangeEvent, WatchSink } from "../../../../src/server/service/watch/sink.ts";
import { ManualBackend, manualOptions } from "../../../support/server/manual-backend.ts";
import type { Applied } from "../../../support/server/memory-view.ts";
import { Stepper } from "../../../support/server/stepper.ts";
import { rightsOf, type TestPermissions } from "../../../support/server/tokens.ts";

export const linearizable: ReadFreshness = { stale: false, byLease: false, maxAgeMs: Infinity, redirect: false };
export const stale: ReadFreshness = { ...linearizable, stale: true };
export const plain: DispatchOptions = { redirect: false, idempotency: undefined };

/** What an operation ended with: the value passed to its callback, or an error code. */
export type Reply = { readonly value: unknown } | { readonly error: string; readonly revision?: number };

export interface RequestOptions {
  /** The name of a token that `addToken` created. */
  readonly token?: string;
  readonly timeoutMs?: number;
  readonly minRevision?: number;
}

export class TestRequest implements ServiceRequest {
  readonly startedAtMs: number = performance.now();
  readonly connection: object = {};
  readonly authorization: string | undefined;
  readonly replies: Reply[] = [];
  readonly reply: Promise<Reply>;
  isOpen = true;
  isAborted = false;
  sender = "";
  closing = false;
  ticket: Ticket | undefined = undefined;
  milestones: Milestones | null = null;
  readonly #options: RequestOptions;
  #resolve: (reply: Reply) => void = () => undefined;

  constructor(options: RequestOptions) {
    this.#options = options;
    this.authorization = options.token === undefined ? undefined : `Bearer secret-${options.token}`;
    this.reply = new Promise((resolve) => {
      this.#resolve = resolve;
    });
  }

  timeoutMs(defaultMs: number): number {
    return this.#options.timeoutMs ?? defaultMs;
  }
  minRevision(): number {
    return this.#options.minRevision ?? 0;
  }
  send(value: unknown): void {
    this.#end({ value });
  }
  sendError(error: string, _detail: string, revision?: number): void {
    this.#end(revision === undefined ? { error } : { error, revision });
  }
  redirect(httpAddr: string): void {
    this.#end({ value: { redirect: httpAddr } });
  }
  abort(): void {
    this.isAborted = true;
  }

  #end(reply: Reply): void {
    this.isOpen = false;
    this.replies.push(reply);
    this.#resolve(reply);
  }
}

/** Calls one operation of the service, and passes its result to `send`. */
export type Invoke = (service: Service, call: Call<TestRequest>, send: (value?: unknown) => void) => void;

export class TestNode extends ManualBackend {
  readonly service: Service;
  readonly failures: unknown[] = [];
  /** While true, outcomes wait for `resume`. */
  isPaused = false;
  /** While false, submissions go to a real ingress actor that knows no leader. */
  hasLeader = true;
  /** Milliseconds since this node last received a message from its leader. */
  ageMs = 0;
  /** The node that the client certificate of every connection names. */
  certificate: string | undefined = undefined;
  revoked: readonly string[] = [];
  readonly #leaderless = new Stepper();
  readonly #paused: (() => void)[] = [];
  #index = 0;

  constructor(options: Partial<ServiceOptions> = {}) {
    super();
    this.metadata.apply(changedMetadataMessage([], 0));
    this.#leaderless.lead(1, null);
    this.service = new Service(this, { ...manualOptions, ...options });
  }

  /** Does what a protocol does with a request, but without `precheck`. */
  start(invoke: Invoke, options: RequestOptions = {}): TestRequest {
    const request = new TestRequest(options);
    const onCall = (call: Call<TestRequest>): void => invoke(this.service, call, (value) => request.send(value));
    try {
      const call = this.service.auth.authenticate(request);
      if (call === undefined) this.service.auth.authenticateLater(request, onCall);
      else onCall(call);
    } catch (error) {
      this.service.fail(request, error);
    }
    return request;
  }

  run(invoke: Invoke, options: RequestOptions = {}): Promise<Reply> {
    return this.start(invoke, options).reply;
  }

  /** Applies a write, as if another node had received it. */
  apply(operation: Operation, origin: Pick<Command, "principal" | "idempotency"> = {}): Applied {
    const applied = this.state.apply({ ...origin, origin: 1, sequence: ++this.#index, operation });
    if (applied.settings.length > 0) this.metadata.apply(changedMetadataMessage(applied.settings, this.#index));
    this.service.wake();
    return applied;
  }

  addToken(name: string, rights: TestPermissions): void {
    const hash = createHash("sha256").update(`secret-${name}`).digest();
    const value = encode(tokenToWire({ hash, endsAtMs: 0, permissions: rightsOf(rights) }));
    this.apply({ kind: "metadata", space: "tokens", name: Buffer.from(name), value, expected: "any" });
  }

  revokeToken(name: string): void {
    this.apply({ kind: "metadata", space: "tokens", name: Buffer.from(name), value: null, expected: "any" });
  }

  resume(): void {
    this.isPaused = false;
    for (const deliver of this.#paused.splice(0)) deliver();
  }

  /** Moves the clock of the leaderless actor to that time. */
  tickAt(nowMs: number): void {
    for (const { ticket, outcome } of this.#leaderless.tickAt(nowMs).responses) ticket.onOutcome(outcome, null);
  }

  override submit(ticket: Ticket, request: IngressRequest, deadlineMs: number): void {
    super.submit(ticket, request, deadlineMs);
    const deliver = (): void => ticket.onOutcome(this.#outcomeOf(request), null);
    if (!this.hasLeader) this.#leaderless.step({ kind: "request", ticket, request, deadlineMs });
    else if (this.isPaused) this.#paused.push(deliver);
    else setImmediate(deliver);
  }

  #outcomeOf(request: IngressRequest): RequestOutcome {
    if ("redirect" in request && request.redirect) return { kind: "redirect", httpAddr: "leader:8091" };
    if (request.kind === "write") return { kind: "applied", ...this.apply(request.operation, request) };
    if (request.kind === "keepAlive")
      return { kind: "applied", ...this.apply({ kind: "leaseKeepAlive", leaseIds: [request.leaseId] }) };
    const isAboutMembers = ["members", "changeMembers", "transfer"].includes(request.kind);
    return isAboutMembers ? { kind: "done", body: {}, created: false } : { kind: "readable" };
  }

  override nodeAt(): string | undefined {
    return this.certificate;
  }
  override revokedNodes(): readonly string[] {
    return this.revoked;
  }
  override freshAtMs(): number {
    return 1;
  }
  override nowMs(): number {
    return 1 + this.ageMs;
  }
  override metrics(): Promise<string> {
    return Promise.resolve("");
  }
  override fail(cause: unknown): void {
    this.failures.push(cause);
  }
}

/** A sink that records each message as a line. */
export class RecordingSink implements WatchSink {
  readonly messages: string[] = [];
  backlog = 0;
  onDrained: (() => void) | undefined = undefined;
  #buffer: string[] = [];

  get buffered(): number {
    return this.#buffer.length;
  }
  sizeOf(): number {
    return 1;
  }
  add({ change }: ChangeEvent, isLast: boolean): void {
    this.#buffer.push(`${textOf(change.key)}@${change.revision}${isLast ? "" : "+"}`);
  }
  flush(): void {
    this.messages.push(...this.#buffer.splice(0));
  }
  sendCreated(revision: number | null): void {
    this.messages.push(`created ${revision}`);
  }
  sendProgress(): void {}
  sendLagged(revision: number): void {
    this.messages.push(`lagged ${revision}`);
  }
  setStallTimeout(): void {}
  end(): void {
    this.messages.push("end");
  }
  close(): void {
    this.#buffer = [];
  }
}

export function textOf(bytes: Uint8Array): string {
  return Buffer.from(bytes).toString();
}

export function putOperation(key: string, value = "v", leaseId = 0): Operation {
  return { kind: "put", key: Buffer.from(key), value: Buffer.from(value), leaseId, condition: { kind: "none" } };
}

export function write(operation: Operation, options: DispatchOptions = plain): Invoke {
  return ({ kv }, call, send) => kv.write(call, operation, options, (_, _revision, result) => send(result));
}

/** Sends the value, or null, and the age of the state. */
export function get(key: string, level: ReadFreshness = linearizable, revision?: number): Invoke {
  return ({ kv }, call, send) =>
    kv.get(call, { key: Buffer.from(key), level, revision }, (_, _options, { record }, ageMs) =>
      send([record === undefined ? null : textOf(record.value), ageMs]),
    );
}

export function rangeOptions(prefix: string, changes: Partial<RangeOptions> = {}): RangeOptions {
  const range = rangeOfPrefix(Buffer.from(prefix));
  return { range, order: "asc", values: true, level: linearizable, revision: undefined, ...changes };
}

export function rangeRead(prefix: string, changes: Partial<RangeRead> = {}): RangeRead {
  const unbounded = { min: 0, max: 0 };
  return {
    kind: "range",
    range: rangeOfPrefix(Buffer.from(prefix)),
    revision: 0,
    sortBy: "key",
    order: "asc",
    limit: 0,
    returns: "values",
    createRevision: unbounded,
    modRevision: unbounded,
    ...changes,
  };
}

export function pageOf<Item>(itemsMax: number): PageSink<Item> & { readonly items: Item[] } {
  const items: Item[] = [];
  return {
    items,
    add: (item) => void items.push(item),
    get isFull() {
      return items.length >= itemsMax;
    },
  };
}

/** Sends the keys of one page, and whether more follow. */
export function list(options: RangeOptions, itemsMax = 1000): Invoke {
  return ({ kv }, call, send) =>
    kv.range(call, options, async (reader) => {
      const page = pageOf<KeyItem>(itemsMax);
      const last = await reader.fill(page);
      send({ keys: page.items.map(({ key }) => textOf(key)), more: last !== undefined });
    });
}

/** Sends the watch's handle. */
export function watch(prefix: string, sink: WatchSink, since?: number): Invoke {
  const after = since === undefined ? null : afterRevision(since);
  const options = { ranges: [{ range: rangeOfPrefix(Buffer.from(prefix)), key: null }], after, maxAgeMs: Infinity };
  return ({ watches }, call, send) => watches.watch(call, options, (_, start) => send(start(sink)));
}
