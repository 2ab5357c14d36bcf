/**
 * @module
 * Calls to routes that have a slower fallback. A proxy that blocks a route may send the same page as one whose node is
 * down. So a route counts as blocked only if the page recurs after a plain route has worked at the same endpoint.
 */

import { sleep } from "../../base/async/timer.ts";
import { BalsaError } from "../../base/errors/balsa-error.ts";
import { keyPath } from "../support/bytes.ts";
import { ProxyError } from "../transport/proxy-error.ts";
import { type Call, isTransient, read } from "./call.ts";
import type { Caller } from "./caller.ts";

type Request = Omit<Call, "retryPolicy">;

const probeMsMax = 2_000;
/** The plain request may have used up a rate limit, so the route is probed again after this time. */
const probePauseMs = 1_000;

/** Unlike its cause, it is not temporary. The request may have been applied. */
export class BlockedRouteError extends BalsaError {
  constructor(route: string, cause: ProxyError) {
    super("INTERNAL", `${route} is blocked: ${cause.message}`);
  }
}

export class OptionalRoutes {
  readonly #caller: Caller;
  /** The status with which each route was blocked at its last call. Later calls need not spend their time on it. */
  readonly #blocked = new Map<string, number>();

  constructor(caller: Caller) {
    this.#caller = caller;
  }

  /**
   * Passes `request` to `send`. Throws a BlockedRouteError if a proxy blocks its route: at once after a 404, and
   * otherwise when the call's time is spent. The plain route reads a key below `prefix`, in case the proxy restricts keys.
   */
  async call<A>(request: Request, prefix: string, send: (request: Request) => Promise<A>): Promise<A> {
    const { clock } = this.#caller;
    const [path = ""] = request.path.split("?", 1);
    const route = `${request.method} ${path}`;
    const deadline = clock.monotonic() + this.#caller.timeoutMsOf(request);
    const check = async (error: ProxyError, endpoint: URL, untilMs = Number.NEGATIVE_INFINITY): Promise<void> => {
      if (!(await this.#isBlocked(endpoint, { ...request, path }, prefix, untilMs))) return;
      this.#blocked.set(route, error.status);
      throw new BlockedRouteError(route, error);
    };
    let checkLater: (() => Promise<void>) | undefined;
    const onProxyError = async (error: ProxyError, endpoint: URL): Promise<void> => {
      if (error.status === 404 || error.status === this.#blocked.get(route)) await check(error, endpoint);
      else checkLater = () => check(error, endpoint, Math.max(deadline, clock.monotonic() + probePauseMs));
    };
    try {
      const response = await send({ ...request, onProxyError });
      this.#blocked.delete(route);
      return response;
    } catch (cause) {
      if (cause instanceof ProxyError) await checkLater?.();
      throw cause;
    }
  }

  /** The probes of the route have no query and no body, so they change nothing. */
  async #isBlocked(endpoint: URL, request: Request, prefix: string, untilMs: number): Promise<boolean> {
    const { clock } = this.#caller;
    const { signal, background } = request;
    const timeoutMs = Math.min(probeMsMax, this.#caller.timeoutMsOf(request));
    const failureOf = async (method: Call["method"], path: string): Promise<unknown> => {
      try {
        await this.#caller.callAt(endpoint, { method, path, retryPolicy: read, signal, background, timeoutMs });
        return undefined;
      } catch (cause) {
        signal?.throwIfAborted();
        return cause;
      }
    };
    const isPlainServed = async (): Promise<boolean> =>
      (await failureOf("GET", `${keyPath(`${prefix}probe`)}?level=stale`)) === undefined;
    const getsPage = async (): Promise<boolean> =>
      (await failureOf(request.method, request.path)) instanceof ProxyError;
    if (!(await isPlainServed())) return false;
    while (await getsPage()) {
      // Another outage may have started meanwhile.
      if (clock.monotonic() >= untilMs) return await isPlainServed();
      await sleep(probePauseMs, signal, { clock, background });
    }
    return false;
  }
}

/**
 * Whether a route may be unavailable: the cluster is too old for it, or a proxy blocks it. If the error has
 * another reason, the fallback fails with it too.
 */
export function isUnsupported(cause: unknown): boolean {
  return cause instanceof BalsaError && !isTransient(cause);
}
