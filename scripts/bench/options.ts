/**
 * @module
 * Parses the benchmark's command line.
 */

import { parseArgs } from "node:util";
import { type App, appWorkloads } from "./redis/workloads.ts";
import { largeBytes, type Workload, workloads } from "./workloads.ts";

export const parts = [
  "open",
  "tls",
  "etcd3",
  "listing",
  "scans",
  "heavy",
  "aged",
  "sustained",
  "sustained-128k",
  "one-app",
  "redis",
  "socket.io",
  "queues",
  "imports",
  "lines",
  "groups",
  "tenants",
  "rates",
  "cancel-batch",
  "transact",
  "http-items",
  "continuous",
  "history",
  "features",
  "workflows",
] as const;
export type Part = (typeof parts)[number];

const workloadNames = workloads.map(({ name }) => name);
const appWorkloadNames = appWorkloads.map(({ name }) => name);

export const usage: string = `npm run bench                        Balsa beside etcd and Redis, through their Node.js clients
    --parts A,B              ${parts.join(", ")} (default all)
                             listing reads pages of 500 keys
                             one-app is one app with its own node, beside Redis and node:sqlite
    --workloads A,B          ${workloadNames.join(", ")} (default all)
                             of the part redis: ${appWorkloadNames.join(", ")}
    --rounds N               slices of each store, for each workload (default 3); imports, lines, groups, rates and
                             transact have 8 pairs in each, tenants, http-items, continuous and history 4,
                             and workflows 2
    --seconds X              length of such a slice (default 1); those of one-app take 0.4 of it
    --keys N                 keys of the longest listing, scans and heavy (default 100000); aged deletes a fifth
                             lines: items of the blocked line, beside a hundredth as many lines of 3 items
                             groups: items of the backlog, and a thousandth as many groups; tenants has a tenth as many
                             cancel-batch: items of the batch, up to 100000
                             rates: fifty times the items of a slice
                             history: keys that are searched; a history lies among ten times and a tenth as many writes
                             features: twice the keys of its snapshot; the other sizes are in proportion
    --sustained-seconds X    longest sustained load on each store, which ends with its snapshots (default 600)
npm run bench -- --against REV|DIR   this build beside that of a revision, or the one in a directory, over plain HTTP
    --all                    puts and gets; without it puts alone
    --pairs N                slices of each build, for each scenario (default 24)
    --recipes                only plain queue items and locks, through the client of each build: add, work,
                             work with job.done, free locks and one contended lock
    --value-bytes N          only puts of this size, through the client
    --sustained              such puts (default 131072 bytes) while nodes take snapshots and drop history,
                             as in the part sustained-128k
    --sustained-seconds X    as above
    --at-least X             exit 1 when the median of a ratio of rates is below X

It prints Markdown tables. It needs etcd on the PATH, or it measures Balsa alone, and redis-server, or it skips those
parts. The part features needs both, and etcdctl. The part workflows needs the registry, and PostgreSQL with pg_config
on the PATH. CPU time, bytes written and memory need Linux. It exits 1 if an operation fails, a leader changes, a node
takes no snapshot in the sustained part, a call of aged exceeds its limit, or tenants leave a key.
`;

const countMax = 1_000;
const keysMax = 10_000_000;
const valueBytesMax = 1_048_576;
const secondsMax = 86_400;

export interface StoresOptions {
  readonly parts: readonly Part[];
  readonly workloads: readonly Workload[];
  /** The workloads of the part `redis`. */
  readonly appWorkloads: readonly Workload<App>[];
  readonly rounds: number;
  readonly seconds: number;
  readonly keys: number;
  readonly sustainedSeconds: number;
}

export interface AgainstOptions {
  /** A revision or a directory. */
  readonly against: string;
  readonly all: boolean;
  readonly recipes: boolean;
  readonly pairs: number;
  /** Undefined for the scenarios over plain HTTP. */
  readonly valueBytes: number | undefined;
  /** The longest sustained load; undefined for short slices. */
  readonly sustainedSeconds: number | undefined;
  /** The lowest acceptable throughput ratio; undefined accepts any. */
  readonly atLeast: number | undefined;
}

const text = { type: "string" } as const;
const ofStores = { parts: text, workloads: text, rounds: text, seconds: text, keys: text };
const ofAgainst = {
  against: text,
  all: { type: "boolean" },
  recipes: { type: "boolean" },
  pairs: text,
  "at-least": text,
  "value-bytes": text,
  sustained: { type: "boolean" },
} as const;

/** Throws an Error that says what is wrong. */
export function parseOptions(args: readonly string[]): StoresOptions | AgainstOptions {
  const { values } = parseArgs({ args: [...args], options: { ...ofStores, ...ofAgainst, "sustained-seconds": text } });
  const { against, all = false, recipes = false, pairs = "24", "at-least": atLeast } = values;
  const misplaced = Object.keys(values).find((name) => name in (against === undefined ? ofAgainst : ofStores));
  if (misplaced !== undefined) {
    throw new Error(`--${misplaced} ${against === undefined ? "belongs" : "does not belong"} to --against`);
  }
  if (against === "") throw new Error("--against wants a revision or a directory");
  const sustainedSeconds = secondsIn("sustained-seconds", values["sustained-seconds"] ?? "600");
  if (against !== undefined) {
    const { sustained = false, "value-bytes": bytes = sustained ? String(largeBytes) : undefined } = values;
    if (all && bytes !== undefined) throw new Error("--all does not go with --value-bytes or --sustained");
    if (recipes && (all || bytes !== undefined))
      throw new Error("--recipes does not go with --all, --value-bytes or --sustained");
    if (sustained && "pairs" in values) throw new Error("--pairs does not go with --sustained");
    if (!sustained && "sustained-seconds" in values) throw new Error("--sustained-seconds needs --sustained");
    return {
      against,
      all,
      recipes,
      pairs: countIn("pairs", pairs),
      valueBytes: bytes === undefined ? undefined : countIn("value-bytes", bytes, valueBytesMax),
      sustainedSeconds: sustained ? sustainedSeconds : undefined,
      atLeast: atLeast === undefined ? undefined : ratioIn(atLeast),
    };
  }
  const chosen = namesIn("workloads", values.workloads, [...workloadNames, ...appWorkloadNames]);
  return {
    parts: namesIn("parts", values.parts, parts),
    workloads: workloads.filter(({ name }) => chosen.includes(name)),
    appWorkloads: appWorkloads.filter(({ name }) => chosen.includes(name)),
    rounds: countIn("rounds", values.rounds ?? "3"),
    seconds: secondsIn("seconds", values.seconds ?? "1"),
    keys: countIn("keys", values.keys ?? "100000", keysMax),
    sustainedSeconds,
  };
}

/** The names in a comma-separated list, in the order of `known`. All of them without a list. */
function namesIn<Name extends string>(
  option: string,
  list: string | undefined,
  known: readonly Name[],
): readonly Name[] {
  const names = list?.split(",") ?? known;
  const unknown = names.find((name) => !known.some((each) => each === name));
  if (unknown === undefined) return known.filter((name) => names.includes(name));
  throw new Error(`--${option} wants some of ${known.join(", ")}, not ${JSON.stringify(unknown)}`);
}

function countIn(option: string, value: string, max: number = countMax): number {
  const count = Number(value);
  if (/^\d+$/.test(value) && count >= 1 && count <= max) return count;
  throw new Error(`--${option} wants a whole number from 1 to ${max}, not ${JSON.stringify(value)}`);
}

function secondsIn(option: string, value: string): number {
  if (isPositive(value) && Number(value) <= secondsMax) return Number(value);
  throw new Error(`--${option} wants seconds above 0 and up to ${secondsMax}, not ${JSON.stringify(value)}`);
}

function ratioIn(value: string): number {
  if (isPositive(value)) return Number(value);
  throw new Error(`--at-least wants a ratio such as 0.85, not ${JSON.stringify(value)}`);
}

function isPositive(value: string): boolean {
  return /^\d+(\.\d+)?$/.test(value) && Number(value) > 0;
}
