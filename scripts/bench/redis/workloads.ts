/**
 * @module
 * The workloads of the app: requests that go to its three instances in equal shares.
 */

import type { Load, Workload } from "../workloads.ts";
import { Connection } from "./connection.ts";

/** The instances of one setup. */
export interface App {
  readonly ports: readonly number[];
  /** The `Cookie` lines of the sessions that workloads have created. */
  readonly cookies: string[];
}

interface Requests {
  readonly path: string;
  /** One header line for each session or key. */
  headers(app: App, count: number): Promise<readonly string[]>;
  /** Requested from each instance after a slice. */
  readonly endPath?: string;
}

const crowd = 48;
const few = 3;
const many = 10_000;

const reads: Requests = { path: "/session/read", headers: sessions };
const writes: Requests = { path: "/session/write", headers: sessions };
const exact: Requests = { path: "/limit/exact", headers: keys };
const synced: Requests = { path: "/limit/synced", headers: keys, endPath: "/limit/end-slice" };

export const appWorkloads: readonly Workload<App>[] = [
  ...fewAndMany("session-read", "session read", crowd, reads),
  ...fewAndMany("session-read-alone", "session read", 3, reads),
  ...fewAndMany("session-write", "session write", crowd, writes),
  ...fewAndMany("rate-limit", "exact rate limit", crowd, exact),
  ...fewAndMany("rate-limit-synced", "rate limit with `syncEvery`", crowd, synced),
];

function fewAndMany(name: string, title: string, callers: number, requests: Requests): readonly Workload<App>[] {
  const unit = requests.headers === sessions ? "sessions" : "keys";
  const start = (count: number) => async (app: App) =>
    await startLoad(app, callers, requests, await requests.headers(app, count));
  return [
    { name, title: `${title}, ${few} ${unit}`, callers, start: start(few) },
    { name: `${name}-many`, title: `${title}, 10 000 ${unit}`, callers, start: start(many) },
  ];
}

/** Requests take the headers in rotation, whichever instance they go to, as behind a load balancer. */
async function startLoad(
  { ports }: App,
  callers: number,
  { path, endPath }: Requests,
  headers: readonly string[],
): Promise<Load> {
  const connections = await connect(ports, callers);
  const idle = [...connections];
  let next = 0;
  return {
    async step() {
      const connection = idle.pop();
      if (connection === undefined) throw new Error("there are more callers than connections");
      await connection.get(path, headers[next++ % headers.length]);
      idle.push(connection);
    },
    async endSlice() {
      if (endPath !== undefined) await Promise.all(connections.slice(0, ports.length).map((each) => each.get(endPath)));
    },
    async stop() {
      for (const connection of connections) connection.close();
    },
  };
}

function connect(ports: readonly number[], count: number): Promise<Connection[]> {
  return Promise.all(Array.from({ length: count }, (_, at) => Connection.open(ports[at % ports.length] ?? 0)));
}

async function keys(_: App, count: number): Promise<readonly string[]> {
  return Array.from({ length: count }, (_, at) => `Api-Key: key-${at}`);
}

/** Creates the sessions that the app still lacks. */
async function sessions({ ports, cookies }: App, count: number): Promise<readonly string[]> {
  let missing = count - cookies.length;
  const logIn = async (connection: Connection): Promise<void> => {
    while (missing-- > 0)
      cookies.push(`Cookie: ${/^set-cookie: ([^;]+)/im.exec(await connection.get(writes.path))?.[1]}`);
    connection.close();
  };
  await Promise.all((await connect(ports, crowd)).map(logIn));
  return cookies.slice(0, count);
}
