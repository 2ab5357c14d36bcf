/**
 * @module
 * The wire form of a take's result.
 */

import { bytesAt, listOf, numberAt } from "../result-fields.ts";
import { type TakeResult, takeEnds } from "./take.ts";

export function takeResultToWire(code: number, { end, nextTime, waitMs, items }: TakeResult): unknown[] {
  const itemsWire = items.map(({ slot, fence, running, value }) => [slot, fence, running, value]);
  return [
    code,
    takeEnds.indexOf(end),
    nextTime,
    itemsWire,
    ...(waitMs === undefined && end !== "rate" ? [] : [waitMs ?? 0]),
  ];
}

export function takeResultFromWire(wire: readonly unknown[]): TakeResult {
  const items = listOf(wire[3])
    .map(listOf)
    .map((item) => ({
      slot: numberAt(item, 0),
      fence: numberAt(item, 1),
      running: bytesAt(item, 2),
      value: item[3] === null ? null : bytesAt(item, 3),
    }));
  const result = { end: takeEnds[numberAt(wire, 1)] ?? "bound", nextTime: numberAt(wire, 2), items };
  return result.end === "rate" || wire.length > 4 ? { ...result, waitMs: numberAt(wire, 4) } : result;
}
