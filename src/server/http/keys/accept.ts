/**
 * @module
 * `Accept`: which representation a request prefers (RFC 9110, section 12.5.1).
 *
 * node:http joins several lines of the field with commas. Parameters other than the weight do not count, so a comma in
 * quotes only makes parts that name no type.
 */

/** How precisely a range names a type: by name, by its kind as in `application/*`, or with all others. */
const precisions = { named: 3, kind: 2, any: 1, none: 0 } as const;

interface Preference {
  /** 0: not acceptable; 1: gladly. */
  readonly weight: number;
  readonly precision: number;
}

const [json, bytes, lines] = ["application/json", "application/octet-stream", "application/x-ndjson"];
const weightForm = /^\s*q\s*=\s*([01](?:\.\d{0,3})?)\s*$/i;

/** Whether reads of a key are to be answered with the record; remembers the last field, since a client's are the same. */
export class RecordPreference {
  #accept = "*/*";
  #isRecord = false;

  isRecord(accept: string | undefined): boolean {
    if (accept === undefined || accept === this.#accept) return accept !== undefined && this.#isRecord;
    this.#isRecord = preferenceFor(accept, json).weight > preferenceFor(accept, bytes).weight;
    this.#accept = accept;
    return this.#isRecord;
  }
}

/** Whether a listing is to be streamed: only where the field names that type, and wants it no less than JSON. */
export function wantsLines(accept: string | undefined): boolean {
  if (accept === undefined) return false;
  const { weight, precision } = preferenceFor(accept, lines);
  return precision === precisions.named && weight > 0 && weight >= preferenceFor(accept, json).weight;
}

/** What the most precise range says that matches `type`; of several equal ones the one that wants it most. */
function preferenceFor(accept: string, type: string): Preference {
  let found: Preference = { weight: 0, precision: precisions.none };
  for (const part of accept.split(",")) {
    const [range = "", ...parameters] = part.split(";");
    const precision = precisionOf(range.trim().toLowerCase(), type);
    if (precision === precisions.none || precision < found.precision) continue;
    const weight = weightIn(parameters);
    if (precision > found.precision || weight > found.weight) found = { weight, precision };
  }
  return found;
}

function precisionOf(range: string, type: string): number {
  if (range === type) return precisions.named;
  if (range === "*/*") return precisions.any;
  return range.endsWith("/*") && type.startsWith(range.slice(0, -1)) ? precisions.kind : precisions.none;
}

/** 1 where none can be read. */
function weightIn(parameters: readonly string[]): number {
  for (const parameter of parameters) {
    const weight = weightForm.exec(parameter)?.[1];
    if (weight !== undefined) return Math.min(1, Number(weight));
  }
  return 1;
}
