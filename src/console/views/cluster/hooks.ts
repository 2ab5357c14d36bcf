/**
 * @module
 * Polls the cluster and this node's metrics. Their histories outlive the view, until the token changes.
 */

import type { RefObject } from "preact";
import { useLayoutEffect, useRef, useState } from "preact/hooks";
import { type Api, type Polled, usePoll, useSession } from "../../api/index.ts";
import { type ClusterReport, type ClusterState, nextState } from "./cluster-state.ts";
import { type ClusterEvent, eventsBetween } from "./events.ts";
import { parseMetrics } from "./prometheus.ts";
import { type ChartPoint, type Scrape, withScrape } from "./series.ts";

/** Well below an election timeout. */
const statusIntervalMs = 300;
const metricsIntervalMs = 2_000;
const eventsMax = 50;

export interface ClusterTimeline {
  readonly state: ClusterState;
  /** The newest first. */
  readonly events: readonly ClusterEvent[];
}

/** `signal` identifies a run of polls, which ends when the view is left or the tab is hidden. */
const clusters = new WeakMap<Api, ClusterTimeline & { readonly signal: AbortSignal }>();
const charts = new WeakMap<Api, { nodeId: string; scrape: Scrape; points: readonly ChartPoint[] }>();

export function useCluster(): Polled<ClusterTimeline> {
  const { api } = useSession();
  return usePoll(async (signal) => {
    const report = await api.get<ClusterReport>("/cluster/status", signal);
    const before = clusters.get(api);
    const state = nextState(before?.state, report, Date.now());
    const added = eventsBetween(before?.state, state, before?.signal === signal);
    const events = [...added.toReversed(), ...(before?.events ?? [])];
    const history = { state, events: events.slice(0, eventsMax), signal };
    clusters.set(api, history);
    return history;
  }, statusIntervalMs);
}

/** Starts over when another node responds, as one behind a proxy may. */
export function useChartPoints(nodeId: string): Polled<readonly ChartPoint[]> {
  const { api } = useSession();
  return usePoll((signal) => recordPoint(api, nodeId, signal), metricsIntervalMs, [nodeId]);
}

/** Continues the charts while another view is open, so that they show what was done there. */
export function useChartRecording(): void {
  const { api } = useSession();
  const record = async (signal: AbortSignal): Promise<void> => {
    await recordPoint(api, (await api.get<{ id: string }>("/status", signal)).id, signal);
  };
  usePoll(record, metricsIntervalMs);
}

async function recordPoint(api: Api, nodeId: string, signal: AbortSignal): Promise<readonly ChartPoint[]> {
  const scrape = { metrics: parseMetrics(await api.text("GET", "/metrics", { signal })), atMs: Date.now() };
  const before = charts.get(api)?.nodeId === nodeId ? charts.get(api) : undefined;
  const points = withScrape(before?.points ?? [], before?.scrape, scrape);
  charts.set(api, { nodeId, scrape, points });
  return points;
}

/** The width of the element that gets the reference; 0 until it is measured. */
export function useWidth(): readonly [RefObject<HTMLDivElement | null>, number] {
  const element = useRef<HTMLDivElement>(null);
  const [width, setWidth] = useState(0);
  useLayoutEffect(() => {
    const measure = (): void => setWidth(element.current?.clientWidth ?? 0);
    const observer = new ResizeObserver(measure);
    if (element.current !== null) observer.observe(element.current);
    measure();
    return () => observer.disconnect();
  }, []);
  return [element, width];
}
