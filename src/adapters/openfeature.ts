/**
 * @module
 * The entry point of `balsa/openfeature`: a provider for OpenFeature's server SDK, on a followed map.
 *
 * Relies on an internal: OpenFeature's `_clientEvents`. Tested in `test/integration/client/tasks.test.ts`.
 */

import {
  ErrorCode,
  type JsonValue,
  OpenFeature,
  OpenFeatureEventEmitter,
  type Provider,
  ProviderEvents,
  type ResolutionDetails,
  StandardResolutionReasons,
} from "@openfeature/server-sdk";
import { onAbort } from "../base/async/abort.ts";
import { sleep } from "../base/async/timer.ts";
import { BalsaError } from "../base/errors/balsa-error.ts";
import type { ClusterLink } from "../client/call/cluster-link.ts";
import { internalsOf } from "../client/internals.ts";
import type { FollowedMap } from "../client/recipes/follow.ts";
import type { StoreClient } from "../client/store-client.ts";
import { type AdapterOptions, adapterPrefixOf } from "./prefix.ts";

/** A provider of OpenFeature with its life cycle and events. */
export interface FlagProvider extends Provider {
  readonly events: OpenFeatureEventEmitter;
  initialize(): Promise<void>;
  onClose(): Promise<void>;
}

type FlagType = "boolean" | "string" | "number" | "object";

const retryMs = 1_000;
const handlerCheckMs = 1_000;
const unusedEvent = "PROVIDER_RECONCILING" as ProviderEvents;

/**
 * Returns a provider for OpenFeature's server SDK. A flag is a JSON value below the prefix, by default `flags/`.
 * Evaluations read a local copy, and ignore their context: there are no targeting rules.
 *
 * A missing or mistyped flag gives the default, with `FLAG_NOT_FOUND` or `TYPE_MISMATCH`. The provider emits
 * configuration changes, and keeps the process alive only while the app has a handler for them.
 *
 * @example
 * await OpenFeature.setProviderAndWait(flagProvider(client));
 * const isOn = await OpenFeature.getClient().getBooleanValue("new-checkout", false);
 */
export function flagProvider(client: StoreClient, options?: AdapterOptions): FlagProvider {
  return new BalsaFlagProvider(client, adapterPrefixOf(client, options, { adapter: "flagProvider", prefix: "flags/" }));
}

class BalsaFlagProvider implements FlagProvider {
  readonly metadata = { name: "balsa" };
  readonly runsOn = "server";
  readonly events = new OpenFeatureEventEmitter();
  readonly #client: StoreClient;
  readonly #link: ClusterLink;
  readonly #prefix: string;
  /** Aborted by `onClose`, or with the client. The SDK may initialize a provider again after that. */
  #life = new AbortController();
  #flags: FollowedMap<JsonValue> | undefined;

  constructor(client: StoreClient, prefix: string) {
    this.#client = client;
    this.#link = internalsOf(client).link;
    this.#prefix = prefix;
  }

  /** If it rejects, the provider keeps trying, since the SDK does not. */
  async initialize(): Promise<void> {
    this.#stop();
    this.#life = new AbortController();
    const { signal } = this.#life;
    try {
      await this.#load(signal);
    } catch (cause) {
      void this.#loadLater(cause, signal);
      throw cause;
    }
  }

  /** Leaves the client open: it belongs to the caller. */
  onClose(): Promise<void> {
    this.#stop();
    return Promise.resolve();
  }

  resolveBooleanEvaluation(key: string, fallback: boolean): Promise<ResolutionDetails<boolean>> {
    return Promise.resolve(this.#resolve(key, fallback, "boolean"));
  }

  resolveStringEvaluation(key: string, fallback: string): Promise<ResolutionDetails<string>> {
    return Promise.resolve(this.#resolve(key, fallback, "string"));
  }

  resolveNumberEvaluation(key: string, fallback: number): Promise<ResolutionDetails<number>> {
    return Promise.resolve(this.#resolve(key, fallback, "number"));
  }

  resolveObjectEvaluation<Value extends JsonValue>(key: string, fallback: Value): Promise<ResolutionDetails<Value>> {
    return Promise.resolve(this.#resolve(key, fallback, "object"));
  }

  #resolve<Value>(key: string, fallback: Value, type: FlagType): ResolutionDetails<Value> {
    const failure = (errorCode: ErrorCode, errorMessage: string): ResolutionDetails<Value> => {
      return { value: fallback, reason: StandardResolutionReasons.ERROR, errorCode, errorMessage };
    };
    if (this.#flags === undefined) return failure(ErrorCode.PROVIDER_NOT_READY, "the flags are not loaded");
    const value = this.#flags.get(key);
    if (value === undefined) return failure(ErrorCode.FLAG_NOT_FOUND, `${this.#prefix}${key} has no JSON value`);
    const found = value === null ? "null" : typeof value;
    if (found !== type) return failure(ErrorCode.TYPE_MISMATCH, `${this.#prefix}${key} has type ${found}, not ${type}`);
    return {
      // A copy, so that a caller cannot change the flag for the others.
      value: (type === "object" ? JSON.parse(JSON.stringify(value)) : value) as Value,
      reason: this.#flags.connected ? StandardResolutionReasons.STATIC : StandardResolutionReasons.STALE,
    };
  }

  async #load(signal: AbortSignal): Promise<void> {
    const flags = (await this.#link.detached(() =>
      this.#client.follow<JsonValue>(this.#prefix),
    )) as FollowedMap<JsonValue>;
    if (signal.aborted) return flags.close();
    this.#flags = flags;
    this.#holdProcess(signal);
    flags.onConnection((isConnected) => {
      if (!signal.aborted) this.events.emit(isConnected ? ProviderEvents.Ready : ProviderEvents.Stale);
    });
    // The map reports the keys of one revision in a row. They become one event.
    const changed = new Set<string>();
    flags.onChangeInBackground((key) => {
      if (changed.size === 0) void Promise.resolve().then(() => this.#emitChanges(changed, signal));
      changed.add(key);
    });
  }

  /** Keeps the process alive while the app listens for changes. The SDK does not report new handlers to a provider. */
  #holdProcess(signal: AbortSignal): void {
    const hold = async (): Promise<void> => {
      while (!signal.aborted && this.#hasHandlers()) await sleep(handlerCheckMs, signal, { clock: this.#link.clock });
    };
    const onIdle = (): void => void hold();
    process.on("beforeExit", onIdle);
    onAbort(signal, () => process.off("beforeExit", onIdle));
    const unsubscribe = onAbort(this.#link.closing, () => this.#life.abort());
    onAbort(signal, unsubscribe);
  }

  #hasHandlers(): boolean {
    const change = ProviderEvents.ConfigurationChanged;
    const clients: ReadonlyMap<unknown, OpenFeatureEventEmitter> =
      Reflect.get(OpenFeature, "_clientEvents") ?? new Map();
    if ([OpenFeature, ...clients.values()].some((emitter) => emitter.getHandlers(change).length > 0)) return true;
    // The SDK forwards each kind of event with handlers of its own, also this kind, which servers never have.
    return this.events.getHandlers(change).length > this.events.getHandlers(unusedEvent).length;
  }

  #emitChanges(changed: Set<string>, signal: AbortSignal): void {
    const flagsChanged = [...changed];
    changed.clear();
    if (!signal.aborted) this.events.emit(ProviderEvents.ConfigurationChanged, { flagsChanged });
  }

  /** Never rejects. */
  async #loadLater(firstCause: unknown, signal: AbortSignal): Promise<void> {
    for (let cause = firstCause; isTransient(cause) && !this.#link.closed;) {
      await sleep(retryMs, signal, { clock: this.#link.clock, background: true });
      if (signal.aborted) return;
      try {
        await this.#load(signal);
        if (!signal.aborted) this.events.emit(ProviderEvents.Ready);
        return;
      } catch (next) {
        cause = next;
      }
    }
  }

  #stop(): void {
    this.#life.abort();
    this.#flags?.close();
    this.#flags = undefined;
  }
}

/** Whether another attempt can succeed: not with a wrong token. */
function isTransient(cause: unknown): boolean {
  return cause instanceof BalsaError && !["BAD_REQUEST", "UNAUTHENTICATED", "FORBIDDEN"].includes(cause.code);
}
