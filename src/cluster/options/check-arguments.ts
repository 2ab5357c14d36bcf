/**
 * @module
 * Validates the arguments of node and cluster methods. Otherwise a misspelt fault would inject nothing, and a test that
 * relies on it would pass. Every function throws a RangeError that shows the correct usage.
 */

import { type ActorName, actorNames, type LinkCuts } from "../../actors/runtime/context.ts";
import { describeValue, fieldsOf, isStringList } from "./expectation.ts";

export function checkActor(name: unknown): asserts name is ActorName {
  if (actorNames.some((actor) => actor === name)) return;
  throw new RangeError(`there is no actor ${describeValue(name)}: a node has ${actorNames.join(", ")}`);
}

export function checkDuration(milliseconds: unknown): asserts milliseconds is number {
  if (typeof milliseconds === "number" && milliseconds >= 0) return;
  throw new RangeError(`the time is ${describeValue(milliseconds)}, and has to be a number of milliseconds`);
}

export function checkCuts(cuts: unknown): asserts cuts is LinkCuts {
  const { to, from } = fieldsOf(cuts);
  if (isStringList(to) && isStringList(from)) return;
  throw new RangeError('setCuts takes lists of node ids, as { to: ["n2"], from: [] }');
}

/** Checks only the type. The cluster checks that the node exists. */
export function checkNodeId(id: unknown): asserts id is string {
  if (typeof id === "string") return;
  const { id: nodeId } = fieldsOf(id);
  const hint = typeof nodeId === "string" ? `: pass its id, ${describeValue(nodeId)}` : "";
  throw new RangeError(`a node is named by its id, as "n1", not by ${describeValue(id)}${hint}`);
}

export function checkGroups(groups: readonly unknown[]): asserts groups is readonly (readonly string[])[] {
  const wrong = groups.find((group) => !isStringList(group));
  if (wrong === undefined) return;
  throw new RangeError(
    `partition takes lists of node ids, as partition(["n1"], ["n2", "n3"]), not ${describeValue(wrong)}`,
  );
}

export function checkLink(link: unknown): asserts link is { readonly from: string; readonly to: string } {
  const { from, to } = fieldsOf(link);
  if (typeof from === "string" && typeof to === "string") return;
  throw new RangeError('cut takes the ids of two nodes, as { from: "n1", to: "n2" }');
}
