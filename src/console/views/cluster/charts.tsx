/**
 * @module
 * Charts of this node's requests, latency, sync time and disk use.
 */

import type { VNode } from "preact";
import { useEffect, useRef, useState } from "preact/hooks";
import UPlot from "uplot";
import { Card, formatBytes, formatCount, formatDuration, formatTime, type Tone, WhenLoaded } from "../../ui/index.ts";
import { useChartPoints, useWidth } from "./hooks.ts";
import { type ChartPoint, type SeriesField, windowMs } from "./series.ts";

interface ChartKind {
  readonly title: string;
  readonly lines: readonly (readonly [field: SeriesField, name: string, tone: Tone])[];
  readonly format: (value: number) => string;
  readonly note: (last: ChartPoint | undefined) => string;
  /** The steps between the ticks of the y axis. Default: decimal ones. */
  readonly steps?: number[];
}

const height = 120;
const windowMsMin = 60_000;

const kinds: readonly ChartKind[] = [
  {
    title: "Requests",
    lines: [
      ["readsPerSecond", "Reads", "info"],
      ["writesPerSecond", "Writes", "accent"],
      ["errorsPerSecond", "5xx", "bad"],
    ],
    format: (rate) => (rate < 10 ? String(Math.round(rate * 10) / 10) : formatCount(rate)),
    note: () => "per second, over HTTP",
  },
  {
    title: "Latency",
    lines: [
      ["latencyP50Ms", "Median", "info"],
      ["latencyP99Ms", "p99", "accent"],
    ],
    format: formatDuration,
    note: () => "of reads and writes",
  },
  {
    title: "Sync time",
    lines: [
      ["syncP50Ms", "Median", "info"],
      ["syncP99Ms", "p99", "accent"],
    ],
    format: formatDuration,
    note: () => "of the log",
  },
  {
    title: "Disk use",
    lines: [
      ["stateBytes", "State", "info"],
      ["logBytes", "Log", "accent"],
    ],
    format: formatBytes,
    note: (last) => (last?.availableBytes ? `${formatBytes(last.availableBytes)} free` : ""),
    steps: Array.from({ length: 50 }, (_, power) => 2 ** power),
  },
];

export function Charts({ nodeId }: { readonly nodeId: string }): VNode {
  const polled = useChartPoints(nodeId);
  return (
    <Card title={`Metrics of ${nodeId}`}>
      <WhenLoaded polled={polled}>
        {(points) => (
          <div class="charts">
            {kinds.map((kind) => (
              <Chart key={kind.title} kind={kind} points={points} />
            ))}
          </div>
        )}
      </WhenLoaded>
    </Card>
  );
}

/** Its legend has the newest values, or those under the pointer. */
function Chart({ kind, points }: { readonly kind: ChartKind; readonly points: readonly ChartPoint[] }): VNode {
  const [frame, width] = useWidth();
  const plot = useRef<UPlot | null>(null);
  const [pointed, setPointed] = useState<number | null>(null);
  useEffect(() => {
    const chart = new UPlot(optionsOf(kind, setPointed), dataOf(kind, []), frame.current ?? undefined);
    const redraw = (): void => chart.redraw();
    plot.current = chart;
    addEventListener("themechange", redraw);
    return () => {
      removeEventListener("themechange", redraw);
      chart.destroy();
    };
  }, [kind, frame]);
  useEffect(() => {
    if (width > 0) plot.current?.setSize({ width, height });
  }, [width]);
  useEffect(() => plot.current?.setData(dataOf(kind, points)), [kind, points]);
  const shown = points.at(pointed ?? -1);
  const isEmpty = points.every((point) => kind.lines.every(([field]) => typeof point[field] !== "number"));
  return (
    <figure class="chart" aria-label={kind.title}>
      <figcaption>
        <h3>{kind.title}</h3>
        <span class="muted small-text">{kind.note(points.at(-1))}</span>
      </figcaption>
      <div class="plot" ref={frame} data-empty={isEmpty ? "Nothing measured yet" : undefined} aria-hidden="true" />
      <ul class="legend">
        {kind.lines.map(([field, name, tone]) => {
          const value = shown?.[field];
          return (
            <li key={field} class={tone}>
              {name} <strong>{typeof value === "number" ? kind.format(value) : "–"}</strong>
            </li>
          );
        })}
      </ul>
    </figure>
  );
}

function dataOf({ lines }: ChartKind, points: readonly ChartPoint[]): UPlot.AlignedData {
  return [points.map(({ atMs }) => atMs), ...lines.map(([field]) => points.map((point) => point[field] ?? null))];
}

/** A canvas cannot use CSS variables, so they are read at each draw. */
function colour(name: string): () => string {
  return () => getComputedStyle(document.documentElement).getPropertyValue(`--${name}`);
}

function optionsOf({ lines, format, steps }: ChartKind, onPoint: (at: number | null) => void): UPlot.Options {
  const axis = { stroke: colour("muted"), font: "11px system-ui, sans-serif", ticks: { show: false }, gap: 4 };
  return {
    width: 200,
    height,
    ms: 1,
    padding: [8, 4, 0, 0],
    legend: { show: false },
    cursor: { y: false, drag: { x: false, y: false }, points: { size: 6 } },
    hooks: { setCursor: [({ cursor }) => onPoint(cursor.idx ?? null)] },
    scales: {
      x: { range: ({ data: [times] }) => timeRange(times[0], times[times.length - 1]) },
      y: { range: (_plot, _min, max) => [0, max > 0 ? max * 1.15 : 1] },
    },
    axes: [
      { ...axis, size: 24, gap: 9, space: 80, grid: { show: false }, values: clockLabels },
      {
        ...axis,
        ...(steps && { incrs: steps }),
        size: 54,
        space: 26,
        grid: { stroke: colour("border"), width: 1 },
        values: (_, values) => values.map(format),
      },
    ],
    series: [
      {},
      ...lines.map(([, , tone]) => ({
        stroke: colour(tone),
        fill: () => `${colour(tone)()}14`,
        width: 1.5,
        // A value between two gaps has no line.
        points: { show: false, size: 4, fill: colour(tone), filter: loneValues },
      })),
    ],
  };
}

/** Omits a label that the right edge would clip. */
function clockLabels(plot: UPlot, times: number[]): string[] {
  const end = plot.bbox.width / UPlot.pxRatio - 24;
  return times.map((atMs) => (plot.valToPos(atMs, "x") > end ? "" : formatTime(atMs).slice(-8)));
}

function timeRange(firstMs = Date.now(), lastMs = firstMs): [number, number] {
  return [lastMs - Math.min(windowMs, Math.max(windowMsMin, lastMs - firstMs)), lastMs];
}

function loneValues({ data }: UPlot, series: number): number[] {
  const values = Array.from(data[series] ?? [], (value) => typeof value === "number");
  return values.flatMap((hasValue, at) => (hasValue && !values[at - 1] && !values[at + 1] ? at : []));
}
