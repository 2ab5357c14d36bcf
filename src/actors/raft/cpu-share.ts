/**
 * @module
 * Measures how much of a core this process gets when it asks for more. That covers a container's limit, a throttled
 * virtual machine and busy neighbours alike, of which the system reports only the first.
 */

import { pbkdf2 } from "node:crypto";

/** Several of the 100 ms periods in which Linux enforces a limit. */
const windowMs = 500;
/** Several threads, so that processes that start next to this one do not look like a limit. Node.js has four. */
const threads = 3;
/** A few milliseconds of work, so that the app's own jobs in the pool hardly wait. */
const iterations = 40_000;
/** A limit holds in every window, whereas neighbours that start are busy only in some. */
const windowsMax = 4;

export interface CpuProbe {
  nowMs(): number;
  /** The processor time of all threads of this process. */
  usedMs(): number;
  /** Keeps another thread busy for a moment. */
  work(): Promise<void>;
}

const processProbe: CpuProbe = {
  nowMs: () => performance.now(),
  usedMs() {
    const { user, system } = process.cpuUsage();
    return (user + system) / 1_000;
  },
  work: () =>
    new Promise((resolve, reject) => {
      const input = new Uint8Array(16);
      pbkdf2(input, input, iterations, 32, "sha256", (error) => (error === null ? resolve() : reject(error)));
    }),
};

/**
 * The best share of a few windows. Ends once it is known to be `enough`, which is also the result if the probe fails.
 * A host that gets less than half of that cannot spare the time for another window.
 */
export async function measureCpuShare(enough: number, probe: CpuProbe = processProbe): Promise<number> {
  let best = await measureWindow(enough, probe);
  for (let window = 1; window < windowsMax && best < enough && best > enough / 2; window++)
    best = Math.max(best, await measureWindow(enough, probe));
  return best;
}

async function measureWindow(enough: number, probe: CpuProbe): Promise<number> {
  try {
    const [startMs, usedAtStartMs] = [probe.nowMs(), probe.usedMs()];
    const elapsedMs = (): number => probe.nowMs() - startMs;
    const share = (): number => (probe.usedMs() - usedAtStartMs) / Math.max(windowMs, elapsedMs());
    const keepBusy = async (): Promise<void> => {
      while (elapsedMs() < windowMs && share() < enough) await probe.work();
    };
    await Promise.all(Array.from({ length: threads }, keepBusy));
    return Math.min(enough, share());
  } catch {
    return enough;
  }
}
