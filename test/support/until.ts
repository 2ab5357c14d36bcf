/**
 * @module
 * Polling for conditions that threads and nodes reach by themselves.
 */

/** Polling continues under a fake clock. */
const realSetTimeout = setTimeout;
const realNow = performance.now.bind(performance);

/** Polls until `ask` returns a value. Throws, naming `what`, if there is none in time. */
export async function until<T>(
  what: string,
  request: () => T | undefined | Promise<T | undefined>,
  withinMs = 15_000,
): Promise<T> {
  const startedAt = realNow();
  for (;;) {
    const response = await request();
    if (response !== undefined) return response;
    const waitedMs = realNow() - startedAt;
    if (waitedMs > withinMs) throw new Error(`not within ${withinMs} ms: ${what}`);
    await new Promise((resolve) => {
      // A poll may be an HTTP request, so a long wait polls less often.
      realSetTimeout(resolve, Math.min(2 + waitedMs / 10, 50));
    });
  }
}

/** Like `until`, for a boolean condition. */
export async function untilTrue(what: string, condition: () => boolean, withinMs?: number): Promise<void> {
  await until(what, () => (condition() ? true : undefined), withinMs);
}

/** What a promise rejects with; undefined when it does not. */
export async function failureOf(work: Promise<unknown>): Promise<unknown> {
  return await work.then(
    () => undefined,
    (cause: unknown) => cause,
  );
}
