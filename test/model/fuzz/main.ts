/**
 * @module
 * `npm run fuzz [-- --minutes M --seed S --only NAME]`: feeds mutated inputs to every parser for the given time.
 *
 * A parser must finish within 50 ms, throw only the error that it declares, and accept no changed byte under a
 * checksum. What it accepts must be the same after encoding and decoding it again. A failure names the parser and the
 * seed, which `--only` and `--seed` repeat. A run of all parsers first measures the inputs of largest.ts.
 *
 * Parsers run on their own thread, so that one that hangs is detected and reported with its seed.
 */

import { parseArgs } from "node:util";
import { isMainThread, parentPort, Worker, workerData } from "node:worker_threads";
import { checkLargestInputs, withTimeLimit } from "./duration.ts";
import { fuzzOnce, type Target } from "./target.ts";
import { targets } from "./targets.ts";

/** Longer than any input may take, by far. */
const silenceMsMax = 20_000;
/** The time spent on one parser before moving to the next. */
const sliceMs = 1_000;

interface Work {
  readonly names: readonly string[];
  readonly seed: number;
  readonly minutes: number;
  /** The target that is being tried, and the seed: two numbers. */
  readonly current: SharedArrayBuffer;
}

type Report = ReadonlyMap<string, { readonly tried: number; readonly refused: number }>;

function parse(): Omit<Work, "current"> {
  const text = { type: "string" } as const;
  const { values } = parseArgs({ options: { minutes: text, seed: text, only: text } });
  const seed = Number(values.seed ?? Math.floor(Math.random() * 2 ** 32));
  const minutes = Number(values.minutes ?? 1);
  const names = targets.map(({ name }) => name).filter((name) => name.includes(values.only ?? ""));
  if (!Number.isSafeInteger(seed)) throw new RangeError("--seed is a whole number");
  if (!(minutes > 0)) throw new RangeError("--minutes is a number above 0");
  if (names.length === 0) throw new RangeError(`--only takes a part of: ${targets.map(({ name }) => name).join(", ")}`);
  return { names, seed, minutes };
}

/** Every parser in turn, each with the next seeds. */
async function work({ names, seed, minutes, current }: Work): Promise<Report> {
  const now = new Float64Array(current);
  const timed = targets.map(withTimeLimit);
  const counts = new Map(names.map((name) => [name, { tried: 0, refused: 0 }]));
  for (const endAt = performance.now() + minutes * 60_000; performance.now() < endAt;) {
    for (const name of names) {
      const target = timed.find((one) => one.name === name) as Target;
      const count = counts.get(name) ?? { tried: 0, refused: 0 };
      for (const stepEndsAt = performance.now() + sliceMs; performance.now() < stepEndsAt; count.tried += 1) {
        now[0] = timed.indexOf(target);
        now[1] = seed + count.tried;
        if ((await fuzzOnce(target, seed + count.tried)).isRefused) count.refused += 1;
      }
      parentPort?.postMessage("alive");
    }
  }
  return counts;
}

/** Returns the exit code. */
async function watch(requested: Omit<Work, "current">): Promise<number> {
  try {
    if (requested.names.length === targets.length) await checkLargestInputs();
  } catch (cause) {
    process.stdout.write(`${String(cause)}\n`);
    return 1;
  }
  const current = new SharedArrayBuffer(16);
  const worker = new Worker(new URL(import.meta.url), { workerData: { ...requested, current } satisfies Work });
  process.stdout.write(`seed ${requested.seed}, ${requested.names.length} parsers\n`);
  return await new Promise((resolve) => {
    let silence: NodeJS.Timeout | undefined;
    const expectWord = (): void => {
      clearTimeout(silence);
      silence = setTimeout(() => {
        const [target = 0, seed = 0] = new Float64Array(current);
        fail(`${targets[target]?.name}, seed ${seed}: it has taken ${silenceMsMax / 1_000} s and does not end`);
      }, silenceMsMax);
    };
    const fail = (why: string): void => {
      clearTimeout(silence);
      process.stdout.write(`${why}\n`);
      void worker.terminate().then(() => resolve(1));
    };
    worker.on("error", (error: Error) => fail(error.message));
    worker.on("message", (message: "alive" | Report) => {
      if (message === "alive") return expectWord();
      clearTimeout(silence);
      for (const [name, { tried, refused: rejected }] of message) {
        process.stdout.write(`  ${name.padEnd(28)} ${tried} tried, ${rejected} refused\n`);
      }
      void worker.terminate().then(() => resolve(0));
    });
    expectWord();
  });
}

if (isMainThread) {
  try {
    process.exit(await watch(parse()));
  } catch (cause) {
    process.stderr.write(`${cause instanceof Error ? cause.message : String(cause)}\n`);
    process.exit(2);
  }
} else {
  parentPort?.postMessage(await work(workerData as Work));
}
