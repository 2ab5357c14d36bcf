/**
 * @module
 * Lets one writer in this process append to a log or a stream at a time. The store decides between processes, but
 * writers in one process would only fail each other's compares.
 */

interface Waiting<Call, Result> extends PromiseWithResolvers<Result> {
  readonly call: Call;
}

/** Serves one or more of the first calls, and returns their outcomes. A rejection fails all calls. */
type Serve<Call, Result> = (key: string, calls: readonly Call[]) => Promise<PromiseSettledResult<Result>[]>;

export class Turns<Call, Result> {
  readonly #waiting = new Map<string, Waiting<Call, Result>[]>();
  readonly #serve: Serve<Call, Result>;

  constructor(serve: Serve<Call, Result>) {
    this.#serve = serve;
  }

  submit(key: string, call: Call): Promise<Result> {
    const own = { call, ...Promise.withResolvers<Result>() };
    if (this.#waiting.getOrInsert(key, []).push(own) === 1) void this.#drain(key);
    return own.promise;
  }

  async #drain(key: string): Promise<void> {
    const waiting = this.#waiting.get(key) ?? [];
    while (waiting.length > 0) {
      const calls = waiting.map(({ call }) => call);
      const outcomes = await this.#serve(key, calls).catch((reason: unknown) =>
        calls.map(() => ({ status: "rejected" as const, reason })),
      );
      for (const outcome of outcomes) {
        const next = waiting.shift();
        if (outcome.status === "fulfilled") next?.resolve(outcome.value);
        else next?.reject(outcome.reason);
      }
    }
    this.#waiting.delete(key);
  }
}
