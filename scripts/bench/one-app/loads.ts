/**
 * @module
 * The loads of the part `one-app`. They run inside the app, and call its store without Express.
 */

import { promisify } from "node:util";
import type { Options } from "express-rate-limit";
import session, { type SessionData } from "express-session";
import { value } from "../redis/queue-backends.ts";
import type { Backend } from "./backend.ts";

/** Runs one slice, and resolves with the number of its operations. */
export type RunSlice = () => Promise<number>;

type Step = (at: number) => unknown;

export interface Load {
  readonly title: string;
  readonly callers: number;
  /** Prepares one slice, which is not measured. A load that uses up keys or items gets a number for about that time. */
  readonly prepare: (backend: Backend, seconds: number) => Promise<RunSlice>;
}

export const dayMs = 86_400_000;
const keyCount = 1_000;
const fillSize = 500;
const { text } = value;
let lastName = 0;

/** Each caller repeats `step`, at least once, until `isOver`. Resolves with the number of steps. */
async function repeat(callers: number, isOver: (steps: number) => boolean, step: Step): Promise<number> {
  let steps = 0;
  const call = async (): Promise<void> => {
    do await step(steps++);
    while (!isOver(steps));
  };
  await Promise.all(Array.from({ length: callers }, call));
  return steps;
}

/** With `repeats`, each key is read once before each slice, since the other loads displace it from any cache. */
function timed(title: string, start: (backend: Backend) => Promise<Step>, repeats = false): Load[] {
  const started = new WeakMap<Backend, ReturnType<typeof start>>();
  let earlierSteps = 0;
  return [1, 48].map((callers) => ({
    title,
    callers,
    async prepare(backend, seconds) {
      const step = await started.getOrInsertComputed(backend, start);
      if (repeats) await repeat(48, (steps) => steps >= keyCount, step);
      return async () => {
        const deadline = performance.now() + seconds * 1_000;
        const steps = await repeat(
          callers,
          () => performance.now() >= deadline,
          (at) => step((earlierSteps + at) % keyCount),
        );
        earlierSteps += steps;
        return steps;
      };
    },
  }));
}

async function fill(backend: Backend, prefix: string, count: number): Promise<void> {
  for (let from = 0; from < count; from += fillSize) {
    const length = Math.min(fillSize, count - from);
    await backend.putAll(Object.fromEntries(Array.from({ length }, (_, at) => [prefix + (from + at), text])));
  }
}

async function read(backend: Backend, key: string): Promise<void> {
  if (((await backend.get(key)) ?? null) === null) throw new Error(`the key ${key} is missing`);
}

function firstReads(callers: number, perSecond: number): Load {
  const prepare: Load["prepare"] = async (backend, seconds) => {
    const [prefix, count] = [`first-${++lastName}/`, Math.max(callers, Math.ceil(perSecond * seconds))];
    await fill(backend, prefix, count);
    return () =>
      repeat(
        callers,
        (steps) => steps >= count,
        (at) => read(backend, prefix + at),
      );
  };
  return { title: "a key's first get", callers, prepare };
}

/** Returns the calls that express-session makes for one request. */
async function startSessions({ sessions }: Backend, isWrite: boolean): Promise<(at: number) => Promise<void>> {
  const get = promisify(sessions.get.bind(sessions));
  const set = promisify<string, SessionData>(sessions.set.bind(sessions));
  const touch = sessions.touch && promisify<string, SessionData>(sessions.touch.bind(sessions));
  const idOf = (at: number): string => `${isWrite ? "written" : "read"}-${at}`;
  const newSession = () => ({ cookie: Object.assign(new session.Cookie(), { maxAge: dayMs }), text });
  await repeat(
    48,
    (steps) => steps >= keyCount,
    (at) => set(idOf(at), newSession()),
  );
  let visits = 0;
  return async (at) => {
    const sessionID = idOf(at);
    const stored = await get(sessionID);
    if (!stored) throw new Error(`the session ${sessionID} is missing`);
    const loaded = sessions.createSession({ sessionID } as Parameters<session.Store["createSession"]>[0], stored);
    loaded.touch();
    await (isWrite ? set(sessionID, Object.assign(loaded, { visit: ++visits })) : touch?.(sessionID, loaded));
  };
}

function work(callers: number, perSecond: number): Load {
  const prepare: Load["prepare"] = async (backend, seconds) => {
    const [queue, count] = [backend.openQueue(`work-${++lastName}`), Math.ceil(perSecond * seconds)];
    for (let left = count; left > 0; left -= fillSize) await queue.addMany(Math.min(left, fillSize));
    return async () => {
      const { promise: hasRunAll, resolve } = Promise.withResolvers<void>();
      let runs = 0;
      const stop = queue.work(callers, () => (++runs === count ? resolve() : undefined));
      await hasRunAll;
      await stop();
      return runs;
    };
  };
  return { title: "queue: work", callers, prepare };
}

async function startGets(backend: Backend): Promise<Step> {
  await fill(backend, "get/", keyCount);
  return (at) => read(backend, `get/${at}`);
}

export const loads: readonly Load[] = [
  ...timed("repeated get", startGets, true),
  firstReads(1, 6_000),
  firstReads(48, 16_000),
  ...timed("session read", (backend) => startSessions(backend, false), true),
  ...timed("put", async (backend) => (at) => backend.put(`put/${at}`, text)),
  ...timed("session write", (backend) => startSessions(backend, true)),
  ...timed("exact rate limit", async ({ limits }) => {
    await limits.init?.({ windowMs: dayMs } as Options);
    return (at) => limits.increment(`client-${at}`);
  }),
  ...timed("queue: add", async (backend) => {
    const queue = backend.openQueue("add");
    return () => queue.add();
  }),
  work(1, 800),
  work(16, 4_000),
];
