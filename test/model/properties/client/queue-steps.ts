/**
 * @module
 * The random steps and rules of the queue's model test.
 */

import * as fc from "fast-check";
import type { Addition, Backoff, Own, Rules } from "./queue-reference.ts";

export type RunEnd = "finish" | "done" | "error" | "permanent" | "full";

export type Step =
  | ({ readonly kind: "add" } & Addition)
  /** Replaces a running item. */
  | { readonly kind: "change"; readonly run: number; readonly addition: Addition }
  | { readonly kind: "remove" | "retry" | "cancel"; readonly id: string }
  /** Calls `finished`. */
  | { readonly kind: "await"; readonly id: string; readonly waitMs: number | undefined }
  | { readonly kind: "clear"; readonly state: "waiting" | "dead" | "done" }
  | { readonly kind: RunEnd | "stop" | "crash" | "abort" | "failover"; readonly choice: number }
  | { readonly kind: "advance"; readonly ms: number }
  | { readonly kind: "disk"; readonly isFull: boolean }
  | { readonly kind: "pause" | "resume" | "work" };

/** What a kind of cluster allows. */
export interface Scope {
  /** Without it, each duration is 0 or longer than the test, and no disk fills. */
  readonly hasManualClock: boolean;
}

export const ids: readonly string[] = ["a", "b", "c", "d", "é/ü", "-delayed"];
const hourMs = 3_600_000;

const id = fc.constantFrom(...ids);
const choosing = (...kinds: Extract<Step, { choice: number }>["kind"][]): fc.Arbitrary<Step> =>
  fc.record({ kind: fc.constantFrom(...kinds), choice: fc.nat(11) });

function ownOptions({ hasManualClock }: Scope): fc.Arbitrary<Own> {
  const backoff = fc.record<Backoff>({
    ms: hasManualClock ? fc.constantFrom(0, 200, 700) : fc.constantFrom(0, hourMs),
    form: fc.constantFrom("duration", "number", "fixed", "exponential"),
  });
  return fc.record({
    attempts: fc.constantFrom(undefined, undefined, 1, 2, 4, 5),
    backoff: fc.option(backoff, { nil: undefined, freq: 3 }),
  });
}

export function stepsIn(scope: Scope, count: number): fc.Arbitrary<Step[]> {
  const { hasManualClock } = scope;
  const addition = fc.record({
    kind: fc.constant("add" as const),
    id,
    delayMs: hasManualClock ? fc.constantFrom(0, 0, 500, 2_000) : fc.constantFrom(0, 0, 0, hourMs),
    priority: fc.constantFrom(0, 0, 1, 100, -1, -100),
    mode: fc.constantFrom("id", "replace", "deduplication"),
    own: ownOptions(scope),
  });
  const waitMs = hasManualClock ? fc.constantFrom(undefined, undefined, 1_250) : fc.constant(undefined);
  const timed = hasManualClock ? 1 : 0;
  const step = fc.oneof(
    { weight: 8, arbitrary: addition },
    { weight: 3, arbitrary: fc.record({ kind: fc.constant("change" as const), run: fc.nat(11), addition }) },
    { weight: 9, arbitrary: choosing("finish", "finish", "done", "error", "error", "error", "error", "permanent") },
    { weight: 3 * timed, arbitrary: choosing("full") },
    {
      weight: 7 * timed,
      arbitrary: fc.record({ kind: fc.constant("advance" as const), ms: fc.constantFrom(1, 499, 1_000, 2_000) }),
    },
    {
      weight: 2 * timed,
      arbitrary: fc.record({ kind: fc.constant("disk" as const), isFull: fc.constantFrom(true, false, false) }),
    },
    { weight: 5, arbitrary: fc.record({ kind: fc.constantFrom("work", "work", "work", "pause", "resume", "resume") }) },
    { weight: 3, arbitrary: choosing("stop", "crash", "crash") },
    { weight: 3, arbitrary: fc.record({ kind: fc.constantFrom("remove", "retry", "retry", "cancel"), id }) },
    { weight: 4, arbitrary: fc.record({ kind: fc.constant("await" as const), id, waitMs }) },
    { weight: 2, arbitrary: choosing("abort", "failover") },
    {
      weight: 1,
      arbitrary: fc.record({ kind: fc.constant("clear" as const), state: fc.constantFrom("waiting", "dead", "done") }),
    },
  );
  const steps = fc.array(fc.noBias(step), { minLength: count, maxLength: count });
  if (!hasManualClock) return steps;
  return fc.tuple(streak(), steps).map((parts) => parts.flat());
}

/** What random steps rarely do: an awaited item is replaced while it runs, and then fails again and again. */
function streak(): fc.Arbitrary<Step[]> {
  const form = fc.constantFrom<Backoff["form"]>("duration", "number", "fixed", "exponential");
  const ends = fc.array(fc.constantFrom("error", "error", "crash", "stop", "full"), { minLength: 4, maxLength: 4 });
  const first = { id: "a", delayMs: 0, priority: 0, mode: "id", own: { attempts: 1, backoff: undefined } } as const;
  return fc
    .noBias(fc.tuple(form, ends))
    .map(([form, ends]) => [
      { kind: "add", ...first },
      { kind: "await", id: "a", waitMs: undefined },
      { kind: "work" },
      { kind: "change", run: 0, addition: { ...first, own: { attempts: 4, backoff: { ms: 200, form } } } },
      { kind: "finish", choice: 0 },
      { kind: "advance", ms: 2_000 },
      ...ends.flatMap((kind): Step[] => [
        { kind, choice: 0 },
        ...(kind === "crash" || kind === "stop" ? [{ kind: "work" as const }] : []),
        { kind: "advance", ms: 2_000 },
      ]),
    ]);
}

export function rulesIn({ hasManualClock }: Scope): fc.Arbitrary<Rules> {
  const rate = hasManualClock
    ? fc.record({ max: fc.constantFrom(1, 2, 3), perMs: fc.constantFrom(500, 1_500) })
    : fc.record({ max: fc.integer({ min: 12, max: 20 }), perMs: fc.constant(hourMs) });
  return fc.record({
    attempts: fc.constantFrom(2, 3),
    backoffMs: fc.constant(hasManualClock ? 500 : 0),
    keepMs: hasManualClock ? fc.constantFrom(0, 1_500, 1_500) : fc.constant(hourMs),
    keepDeadMs: fc.constantFrom(Number.POSITIVE_INFINITY, hasManualClock ? 1_500 : hourMs),
    concurrency: fc.constantFrom(1, 2, 3),
    globalConcurrency: fc.constantFrom(Number.POSITIVE_INFINITY, 2, 3),
    rate: hasManualClock ? fc.oneof(fc.constant(undefined), rate) : rate,
  });
}
