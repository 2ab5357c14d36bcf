/**
 * @module
 * Measures a case on both of its sides in turn, and renders the ratios.
 */

import { childrenProcessorMs } from "../../stage/machine-load.ts";
import { formatCount, median } from "../../stage/table.ts";
import { type Length, measureSlice, orderOf, type Timing } from "../measure.ts";
import { markdown, rangeOfRatios } from "../report.ts";
import { settle } from "../settle.ts";
import type { Call, Case, Handled, Side } from "./case.ts";

/** The length of a warm-up, as a share of a slice. */
const warmUpShare = 0.25;

/** The mean of a slice's calls. */
interface Cost {
  readonly wallMs: number;
  /** CPU time of the servers, this process and its children. */
  readonly processorMs: number;
}

/** Each side has one cost per round. */
export interface Compared {
  readonly title: string;
  readonly peerName: string;
  readonly balsa: readonly Cost[];
  readonly peer: readonly Cost[];
}

/** Throws if a call fails, or handles a wrong number of items. */
export async function compare(subject: Case, { rounds, seconds }: Timing): Promise<Compared> {
  const start = async (side: Side) => ({ measure: await startSide(subject, side, seconds), costs: [] as Cost[] });
  const [balsa, peer] = [await start(subject.balsa), await start(subject.peer)];
  for (let round = 0; round < rounds; round++) {
    for (const { measure, costs } of orderOf([balsa, peer], round)) costs.push(await measure());
  }
  return { title: subject.title, peerName: subject.peer.name, balsa: balsa.costs, peer: peer.costs };
}

/** Returns a function that measures one round. */
async function startSide(subject: Case, side: Side, seconds: number): Promise<() => Promise<Cost>> {
  if (subject.once) return async () => await costOf(subject, side, await side.prepare(), { operations: 1 });
  const call = await side.prepare();
  await costOf(subject, side, call, { seconds: seconds * warmUpShare });
  return () => costOf(subject, side, call, { seconds });
}

async function costOf({ title, size }: Case, { name, pids }: Side, call: Call, length: Length): Promise<Cost> {
  const results: Handled[] = [];
  const store = { name, nodes: pids.map((pid) => ({ pid })), client: undefined };
  const load = { step: async () => void results.push(await call()) };
  await settle(pids);
  const childrenBefore = childrenProcessorMs();
  const slice = await measureSlice({ store, workload: { name: title, callers: 1 }, load }, length);
  const processorMs = slice.nodesMs + slice.clientMs + childrenProcessorMs() - childrenBefore;
  for (const result of results) {
    const handled = typeof result === "number" ? result : await result();
    if (handled !== size) throw new Error(`${title} failed on ${name}: it handled ${handled} items instead of ${size}`);
  }
  return { wallMs: (slice.seconds * 1_000) / results.length, processorMs: processorMs / results.length };
}

export function renderCompared(rows: readonly Compared[]): string {
  const cells = rows.map(({ title, peerName, balsa, peer }) => {
    const figures = (costs: readonly Cost[], figure: keyof Cost): number[] => costs.map((cost) => cost[figure]);
    const ratio = (figure: keyof Cost): string => rangeOfRatios(figures(balsa, figure), figures(peer, figure));
    const ms = median(figures(balsa, "wallMs"));
    return [title, peerName, ms < 10 ? ms.toFixed(1) : formatCount(ms), ratio("processorMs"), ratio("wallMs")];
  });
  return markdown([["call", "peer", "Balsa, ms", "CPU time, × the peer's", "wall time, × the peer's"], ...cells]);
}
