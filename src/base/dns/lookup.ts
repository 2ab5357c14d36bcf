/**
 * @module
 * Resolves names with the system's resolver, taking turns in the whole process. By default libuv runs only two lookups at
 * once, and a running one cannot be cancelled. So two that get no response would block all those of the app.
 *
 * Some lookups take no turn: that of a listener's own address, those of `fetch`, and those that the AWS SDK makes for
 * credentials or for an app's own client. Nor do the queries of `peers: "dns:…"` that bypass `dns.lookup`: those for
 * SRV records, and those to servers that the app has set with `dns.setServers`. Threads that the app starts before
 * Balsa's first lookup or node take turns separately.
 *
 * Each thread calls `dns.lookup` itself, so `/etc/hosts` and search domains apply. If DNS fails, Raft's links and
 * keep-alives use a name's last address sooner than other connections.
 */

// The default export has an app's replacement of `lookup`, which a named import would miss.
import dns, { type LookupOptions } from "node:dns";
import { isIP, type LookupFunction } from "node:net";
import { types } from "node:util";
import { getEnvironmentData, setEnvironmentData } from "node:worker_threads";
import { timerMsMax } from "../async/clock.ts";
import { realTimers } from "../async/real-timers.ts";
import { LookupMemory, type LookupResult } from "./lookup-memory.ts";
import { type Lookup, LookupQueue, patienceMsMax, type QueueClock, tickMs } from "./lookup-queue.ts";

// Other threads wait for these timers, so a test's fake ones must not replace them.
const { clearInterval, setInterval } = realTimers;

/** Several releases may run in one process, so another layout of the memory needs another key. */
const memoryKey = "balsa.lookups.2";

const clock: QueueClock = {
  // All threads count it from the start of the process, and fake timers leave it alone.
  nowMs: () => process.uptime() * 1_000,
  startTicks(tick) {
    const timer = setInterval(tick, tickMs).unref();
    return () => clearInterval(timer);
  },
};

let queue: LookupQueue | undefined;
let lastLookup: unknown;

/** Call it before starting a thread, which then inherits the memory. */
export function shareLookups(): LookupMemory {
  const inherited = getEnvironmentData(memoryKey);
  const memory = new LookupMemory(types.isSharedArrayBuffer(inherited) ? inherited : undefined);
  setEnvironmentData(memoryKey, memory.buffer);
  return memory;
}

/**
 * The `lookup` option of a connection that no agent reuses; others need a `RequestLookup`. It gives the name's last
 * addresses once DNS has failed, or has been silent for `patienceMs`.
 */
export function sharedLookup(patienceMs: number = patienceMsMax): LookupFunction {
  return (host, options, respond) => {
    startLookup(host, options, patienceMs)
      .freshOrLast.finally(holdThread())
      .then(
        ({ address, family }) => respond(null, address, family),
        (error: Error) => respond(error, []),
      );
  };
}

/** Starts or joins a lookup. The process may exit while it waits for its turn. */
export function startLookup(host: string, options: LookupOptions, patienceMs?: number): Lookup {
  const query = (): Promise<LookupResult> =>
    new Promise((resolve, reject) => {
      dns.lookup(host, options, (error, address, family) => (error ? reject(error) : resolve({ address, family })));
    });
  return ownQueue().request(host, query, [options.family, options.hints, options.all].join(), patienceMs);
}

/** All current IP addresses of a host, never those of an earlier lookup. Rejects like `dns.lookup`. */
export async function resolveHost(host: string): Promise<readonly string[]> {
  if (isIP(host) !== 0) return [host];
  const query = async (): Promise<LookupResult> => ({ address: await dns.promises.lookup(host, { all: true }) });
  return foundAddresses(await ownQueue().request(host, query).fresh.finally(holdThread()));
}

export function foundAddresses({ address }: LookupResult): readonly string[] {
  return typeof address === "string" ? [address] : address.map((one) => one.address);
}

function ownQueue(): LookupQueue {
  queue ??= new LookupQueue(shareLookups(), clock);
  // A test's stub that never calls back must not hold up the next test.
  if (lastLookup !== dns.lookup) queue.repeatQuery();
  lastLookup = dns.lookup;
  return queue;
}

/** Keeps the thread alive, as `dns.lookup` does, until the returned function is called. */
export function holdThread(): () => void {
  const timer = setInterval(() => undefined, timerMsMax);
  return () => clearInterval(timer);
}
