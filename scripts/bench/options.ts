/**
 * @module
 * Parses the benchmark's command line.
 */

import { parseArgs } from "node:util";

export const usage = `npm run bench                           against a bare node:http server, and etcd where it is installed
npm run bench -- --against REV|DIR      against the build of a revision, or the one in a directory
    --all             puts and gets; without it puts alone
    --pairs N         slices of each, for each scenario (default 24)
    --at-least X      exit 1 when the median of a ratio of rates is below X
npm run bench -- --closed               what TLS and tokens cost
    --pairs N         slices of each, for each scenario (default 6)
npm run bench -- --growth               what a put costs with more of something: bytes, nodes, keys, connections, watches
`;

const pairsDefault = 24;
/** Fewer, because these slices are longer. */
const closedPairsDefault = 6;
const pairsMax = 1_000;

export interface AgainstOptions {
  /** A revision or a directory. */
  readonly against: string;
  readonly all: boolean;
  readonly pairs: number;
  /** The lowest acceptable throughput ratio; undefined accepts any. */
  readonly atLeast: number | undefined;
}

export interface ClosedOptions {
  readonly closed: true;
  readonly pairs: number;
}

/** Throws an Error that says what is wrong. */
export function parseOptions(args: readonly string[]): AgainstOptions | ClosedOptions | "beside" | "growth" {
  const { values } = parseArgs({
    args: [...args],
    options: {
      against: { type: "string" },
      all: { type: "boolean" },
      pairs: { type: "string" },
      "at-least": { type: "string" },
      closed: { type: "boolean" },
      growth: { type: "boolean" },
    },
  });
  const { against, all = false, pairs, "at-least": atLeast, closed = false, growth = false } = values;
  if (growth && Object.keys(values).length > 1) throw new Error("--growth stands alone");
  if (growth) return "growth";
  if (closed) {
    const other = Object.keys(values).find((name) => name !== "closed" && name !== "pairs");
    if (other !== undefined) throw new Error(`--${other} does not belong to --closed`);
    return { closed, pairs: pairs === undefined ? closedPairsDefault : pairsIn(pairs) };
  }
  if (against === undefined) {
    const [lone] = Object.keys(values);
    if (lone !== undefined) throw new Error(`--${lone} belongs to --against`);
    return "beside";
  }
  if (against === "") throw new Error("--against wants a revision or a directory");
  return {
    against,
    all,
    pairs: pairs === undefined ? pairsDefault : pairsIn(pairs),
    atLeast: atLeast === undefined ? undefined : ratioIn(atLeast),
  };
}

function pairsIn(text: string): number {
  const pairs = Number(text);
  if (/^\d+$/.test(text) && pairs >= 1 && pairs <= pairsMax) return pairs;
  throw new Error(`--pairs wants a whole number from 1 to ${pairsMax}, not ${JSON.stringify(text)}`);
}

function ratioIn(text: string): number {
  const ratio = Number(text);
  if (/^\d+(\.\d+)?$/.test(text) && ratio > 0) return ratio;
  throw new Error(`--at-least wants a ratio such as 0.85, not ${JSON.stringify(text)}`);
}
