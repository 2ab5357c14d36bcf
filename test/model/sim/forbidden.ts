/**
 * @module
 * Makes the real clocks, timers and randomness throw while a simulation runs, because they are not deterministic.
 */

interface GlobalFunction {
  readonly owner: object;
  readonly name: string;
}

const forbidden: readonly GlobalFunction[] = [
  { owner: Date, name: "now" },
  { owner: Math, name: "random" },
  { owner: performance, name: "now" },
  { owner: globalThis, name: "setTimeout" },
  { owner: globalThis, name: "setInterval" },
  { owner: globalThis, name: "setImmediate" },
  { owner: crypto, name: "getRandomValues" },
  { owner: crypto, name: "randomUUID" },
];

/** Runs `work`, which must not wait for real timers or I/O. */
export async function withoutProcessTime<Result>(work: () => Promise<Result>): Promise<Result> {
  const before = forbidden.map(({ owner, name }) => Object.getOwnPropertyDescriptor(owner, name));
  for (const { owner, name } of forbidden) {
    const value = (): never => {
      throw new Error(`a simulated run asked the process itself for ${name}`);
    };
    Object.defineProperty(owner, name, { value, configurable: true, writable: true });
  }
  try {
    return await work();
  } finally {
    for (const [at, { owner, name }] of forbidden.entries()) {
      const descriptor = before[at];
      if (descriptor === undefined) Reflect.deleteProperty(owner, name);
      else Object.defineProperty(owner, name, descriptor);
    }
  }
}
