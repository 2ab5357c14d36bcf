/**
 * @module
 * A metric family: its name, its type, and its samples at one scrape. Also Prometheus's text format.
 */

export interface Sample {
  readonly metricName?: string;
  readonly labels: Readonly<Record<string, string | number>>;
  readonly value: number;
}

export interface Family {
  readonly name: string;
  readonly help: string;
  readonly type: "counter" | "gauge" | "histogram";
  readonly samples: readonly Sample[];
}

/** A number is one sample without labels. */
type Values = number | readonly Sample[];

export function gauge(name: string, help: string, values: Values): Family {
  return { name, help, type: "gauge", samples: typeof values === "number" ? [{ labels: {}, value: values }] : values };
}

export function counter(name: string, help: string, values: Values): Family {
  return { ...gauge(name, help, values), type: "counter" };
}

/** `counts` has one more item than `bounds`: the overflow bucket. */
export function histogramSamples(
  name: string,
  labels: Readonly<Record<string, string>>,
  bounds: readonly number[],
  counts: readonly number[],
  sum: number,
): Sample[] {
  const samples: Sample[] = [];
  let total = 0;
  for (const [position, bound] of bounds.entries()) {
    total += counts[position] ?? 0;
    samples.push({ metricName: `${name}_bucket`, labels: { ...labels, le: bound }, value: total });
  }
  total += counts[bounds.length] ?? 0;
  samples.push({ metricName: `${name}_bucket`, labels: { ...labels, le: "+Inf" }, value: total });
  samples.push(
    { metricName: `${name}_sum`, labels, value: sum },
    { metricName: `${name}_count`, labels, value: total },
  );
  return samples;
}

export const metricsContentType = "text/plain; version=0.0.4; charset=utf-8";

/** Writes the families in the text exposition format. */
export function formatMetrics(families: readonly Family[]): string {
  return families
    .map(({ name, help, type, samples }) => {
      const lines = samples.map((sample) => formatSample(name, sample));
      return `# HELP ${name} ${escapeText(help)}\n# TYPE ${name} ${type}\n${lines.join("")}`;
    })
    .join("\n");
}

function formatSample(name: string, { metricName = name, labels, value }: Sample): string {
  const pairs = Object.entries(labels).map(([key, text]) => `${key}="${escapeText(`${text}`).replaceAll('"', '\\"')}"`);
  const number = value === Number.POSITIVE_INFINITY ? "+Inf" : value === Number.NEGATIVE_INFINITY ? "-Inf" : value;
  return `${metricName}${pairs.length > 0 ? `{${pairs.join(",")}}` : ""} ${number}\n`;
}

function escapeText(text: string): string {
  return text.replaceAll("\\", "\\\\").replaceAll("\n", "\\n");
}
