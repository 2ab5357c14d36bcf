/**
 * @module
 * The wall clock of the experiment's app. Only this thread's clock jumps, as that of one machine would beside the other
 * nodes. It is loaded before Balsa, which takes a `Date` that is replaced later for a test's fake.
 */

let offsetMs = 0;

export function shiftClock(ms: number): void {
  offsetMs = ms;
}

const { now } = Date;
Date.now = () => now() + offsetMs;
globalThis.Date = new Proxy(Date, {
  construct: (real, given: unknown[], type) =>
    Reflect.construct(real, given.length === 0 ? [Date.now()] : given, type) as Date,
});
