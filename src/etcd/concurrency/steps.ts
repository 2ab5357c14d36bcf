/**
 * @module
 * The service's operations as promises, for a call that consists of several. Each step is authenticated and authorized
 * on its own, with the call's credentials.
 *
 * Unlike `RpcBase.operation`, writes and scans also run after the call has ended: a waiter whose client left must remove its key.
 */

import type { Milestones, Ticket } from "../../actors/ingress/request.ts";
import { BalsaError } from "../../base/errors/balsa-error.ts";
import type { ErrorCode } from "../../base/errors/codes.ts";
import type { Operation } from "../../kv/command.ts";
import { rangeOfKey } from "../../kv/permission.ts";
import type { Result } from "../../kv/result.ts";
import { afterRevision, type KeyRange } from "../../kv/rows/keys.ts";
import type { KeyItem } from "../../kv/rows/record.ts";
import type { KeyChange } from "../../kv/state-view.ts";
import type { Call } from "../../server/service/auth/access.ts";
import { linearizable } from "../../server/service/reads.ts";
import type { ServiceRequest } from "../../server/service/request.ts";
import type { Service } from "../../server/service/service.ts";
import type { WatchHandle } from "../../server/service/watch/hub.ts";
import type { WatchSink } from "../../server/service/watch/sink.ts";
import type { WatchedRange } from "../../server/service/watch/watcher.ts";
import { EtcdError } from "../errors.ts";
import type { RpcBase } from "../rpc.ts";

export interface AppliedStep {
  readonly revision: number;
  readonly result: Result;
}

/** A value that was computed from the state at `revision`. */
export interface Scanned<Value> {
  readonly revision: number;
  readonly value: Value;
}

type Start<Value> = (call: Call, resolve: (value: Value) => void) => void;

export class ConcurrencySteps {
  readonly #service: Service;
  readonly #rpc: RpcBase;
  /** The watch in progress. It ends with the call. */
  #watching: Step | undefined;

  /** Takes over the call's `onClosed`. */
  constructor(service: Service, rpc: RpcBase) {
    this.#service = service;
    this.#rpc = rpc;
    rpc.onClosed = () => {
      if (this.#watching === undefined) return;
      service.cancel(this.#watching);
      this.#watching.reject(callEnded());
    };
  }

  write(operation: Operation): Promise<AppliedStep> {
    return this.#run((call, resolve) =>
      this.#service.kv.write(call, operation, { redirect: false, idempotency: undefined }, (_, revision, result) =>
        resolve({ revision, result }),
      ),
    );
  }

  /** Folds all keys of the range, in a linearizable read. That includes overdue keys, as all of etcd's API does. */
  scan<Value>(
    { range, values }: { readonly range: KeyRange; readonly values: boolean },
    initial: Value,
    fold: (value: Value, item: KeyItem) => Value,
  ): Promise<Scanned<Value>> {
    const options = { range, values, order: "asc", level: linearizable, revision: undefined, expiredBy: 0 } as const;
    return this.#run((call, resolve) =>
      this.#service.kv.range(call, options, async (reader) => {
        let value = initial;
        const add = (item: KeyItem): void => {
          value = fold(value, item);
        };
        await reader.fill({ isFull: false, add });
        resolve({ revision: reader.revision, value });
      }),
    );
  }

  /** Waits for the first change above `revision`. Undefined if that is compacted, or the watch ends: scan again then. */
  async nextChange(ranges: readonly WatchedRange[], revision: number): Promise<KeyChange | undefined> {
    if (!this.#rpc.isOpen) throw callEnded();
    const options = { ranges, after: afterRevision(revision), maxAgeMs: Infinity };
    let handle: WatchHandle | undefined;
    const watch: Start<KeyChange | undefined> = (call, resolve) =>
      this.#service.watches.watch(call, options, (_, start) => {
        handle = start(firstChangeSink(resolve));
      });
    try {
      return await this.#run(watch, (step) => {
        this.#watching = step;
      });
    } catch (error) {
      if (error instanceof BalsaError && error.code === "COMPACTED") return undefined;
      throw error;
    } finally {
      handle?.onClosed();
    }
  }

  #run<Value>(start: Start<Value>, onStep?: (step: Step) => void): Promise<Value> {
    const service = this.#service;
    return new Promise((resolve, reject) => {
      const step: Step = new Step(this.#rpc, service.clock.monotonic(), (error) => {
        this.#rpc.isDenialLogged ||= step.isDenialLogged;
        reject(error);
      });
      const onCall = (call: Call): void => start(call, resolve);
      onStep?.(step);
      try {
        const call = service.auth.authenticate(step);
        if (call === undefined) service.auth.authenticateLater(step, onCall);
        else onCall(call);
      } catch (error) {
        service.fail(step, error);
      }
    });
  }
}

export function watchedKey(key: Uint8Array): WatchedRange {
  return { range: rangeOfKey(key), key };
}

function callEnded(): EtcdError {
  return new EtcdError("canceled", "context canceled");
}

function firstChangeSink(resolve: (change: KeyChange | undefined) => void): WatchSink {
  const ignore = (): void => undefined;
  return {
    backlog: 0,
    buffered: 0,
    onDrained: undefined,
    sizeOf: () => 0,
    add: ({ change }) => resolve(change),
    end: () => resolve(undefined),
    flush: ignore,
    sendCreated: ignore,
    sendProgress: ignore,
    sendLagged: ignore,
    setStallTimeout: ignore,
    close: ignore,
  };
}

class Step implements ServiceRequest {
  readonly startedAtMs: number;
  readonly connection: object;
  readonly authorization: string | undefined;
  isOpen = true;
  sender = "";
  isDenialLogged = false;
  closing = false;
  ticket: Ticket | undefined = undefined;
  milestones: Milestones | null = null;
  readonly #onError: (error: BalsaError) => void;

  constructor({ connection, authorization }: RpcBase, startedAtMs: number, onError: (error: BalsaError) => void) {
    this.connection = connection;
    this.authorization = authorization;
    this.startedAtMs = startedAtMs;
    this.#onError = onError;
  }

  reject(error: BalsaError): void {
    this.isOpen = false;
    this.#onError(error);
  }

  timeoutMs(defaultMs: number): number {
    return defaultMs;
  }

  minRevision(): number {
    return 0;
  }

  sendError(code: ErrorCode, detail: string, _revision?: number, thrown?: Error): void {
    this.reject(thrown instanceof BalsaError ? thrown : new BalsaError(code, detail));
  }

  redirect(): void {
    this.sendError("INTERNAL", "no step asks for a redirect");
  }

  abort(): void {
    this.sendError("UNAUTHENTICATED", "the credentials are no longer valid");
  }
}
