/**
 * @module
 * The empty files beside the backups, whose names hold all their content (docs/reference/formats.md). So one listing
 * shows everything, and no file is ever overwritten.
 *
 *     <series>.<generation>.<cluster id>.<known generation>.<parent>.origin    the cluster's origin marker
 *     <series>.<generation>.<cluster id>.withdrawn        its founding was given up
 *     <series>.<generation>.<cluster id>.started          it has run, and may have acknowledged writes
 *     <series>.<cluster id>.<node>.<count>.alive          replaced every few seconds by a voter that has a leader
 *     <series>.<generation>.<cluster id>.<cluster id>.conflict    the first has run although the second exists
 *     <series>.<generation>.<cluster id>.chosen           an operator has ranked it at this generation
 *     <series>.<cluster id>.<term>.<index>.dismissed      its backups up to this position raise no alarm
 */

import type { ClusterOrigin, Parent } from "../../decide/types.ts";

interface OfCluster {
  readonly clusterId: string;
}

interface OfGeneration extends OfCluster {
  readonly generation: number;
}

export type Marker =
  | ({ readonly kind: "origin"; readonly origin: ClusterOrigin } & OfGeneration)
  | ({ readonly kind: "withdrawn" | "started" | "chosen" } & OfGeneration)
  | ({ readonly kind: "alive"; readonly node: string; readonly count: number } & OfCluster)
  | ({ readonly kind: "conflict"; readonly otherId: string } & OfGeneration)
  | ({ readonly kind: "dismissed"; readonly term: number; readonly index: number } & OfCluster);

export function formatMarker(series: string, marker: Marker): string {
  return [series, ...fieldsOf(marker), marker.kind].join(".");
}

function fieldsOf(marker: Marker): (string | number)[] {
  const { clusterId } = marker;
  switch (marker.kind) {
    case "origin":
      return [marker.generation, clusterId, marker.origin.knownGeneration, formatParent(marker.origin.parent)];
    case "withdrawn":
    case "started":
    case "chosen":
      return [marker.generation, clusterId];
    case "alive":
      return [clusterId, marker.node, marker.count];
    case "conflict":
      return [marker.generation, clusterId, marker.otherId];
    case "dismissed":
      return [clusterId, marker.term, marker.index];
  }
}

function formatParent(parent: Parent | null): string {
  if (parent === null) return "none";
  const { clusterId, term, index, isComplete, hasRecord } = parent;
  return [clusterId, term, index, isComplete ? "complete" : "partial", ...(hasRecord ? [] : ["unrecorded"])].join("-");
}

const id = "([0-9a-f]{32})";
const count = "(\\d{1,16})";
const parentPattern = new RegExp(`^${id}-${count}-${count}-(complete|partial)(-unrecorded)?$`);

function patternOf(...fields: string[]): RegExp {
  return new RegExp(`^[\\w-]+\\.${fields.join("\\.")}\\.[a-z]+$`);
}

const patterns = {
  origin: patternOf(count, id, count, "([\\w-]+)"),
  ofGeneration: patternOf(count, id),
  alive: patternOf(id, "([0-9a-f]{8})", count),
  conflict: patternOf(count, id, id),
  dismissed: patternOf(id, count, count),
};

/** Null for any other file. */
export function parseMarker(name: string): Marker | null {
  const kind = name.slice(name.lastIndexOf(".") + 1);
  if (kind === "origin") {
    const [, generation, clusterId, known, parentText = ""] = patterns.origin.exec(name) ?? [];
    const parent = parseParent(parentText);
    if (clusterId === undefined || parent === undefined) return null;
    return { kind, generation: Number(generation), clusterId, origin: { parent, knownGeneration: Number(known) } };
  }
  if (kind === "withdrawn" || kind === "started" || kind === "chosen") {
    const [, generation, clusterId] = patterns.ofGeneration.exec(name) ?? [];
    return clusterId === undefined ? null : { kind, generation: Number(generation), clusterId };
  }
  if (kind === "alive") {
    const [, clusterId, node = "", digits] = patterns.alive.exec(name) ?? [];
    return clusterId === undefined ? null : { kind, clusterId, node, count: Number(digits) };
  }
  if (kind === "conflict") {
    const [, generation, clusterId, otherId = ""] = patterns.conflict.exec(name) ?? [];
    return clusterId === undefined ? null : { kind, generation: Number(generation), clusterId, otherId };
  }
  if (kind !== "dismissed") return null;
  const [, clusterId, term, index] = patterns.dismissed.exec(name) ?? [];
  return clusterId === undefined ? null : { kind, clusterId, term: Number(term), index: Number(index) };
}

/** Undefined if the text is invalid. */
function parseParent(text: string): Parent | null | undefined {
  if (text === "none") return null;
  const [, clusterId, term, index, completeness, unrecorded] = parentPattern.exec(text) ?? [];
  if (clusterId === undefined) return undefined;
  const isComplete = completeness === "complete";
  return { clusterId, term: Number(term), index: Number(index), isComplete, hasRecord: unrecorded === undefined };
}
