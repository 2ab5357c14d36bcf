/**
 * @module
 * Checks that a watch on an idle key misses no change while its node is briefly down.
 */

import { EventSource } from "eventsource";
import { sleep } from "../../../src/base/async/timer.ts";
import { eventually, type StagedNode } from "../../stage/stage.ts";
import type { Check } from "../experiment.ts";
import { withVersion } from "./packages.ts";

/** Longer than the keep-alive interval of an idle watch. */
const quietMs = 13_000;
/** Time for the node to restart and for the package to reconnect, which it tries every few seconds. */
const reconnectMsMax = 20_000;

/** `node` serves the watch and is killed. `other` accepts a write meanwhile. */
export async function quietWatchCheck(node: StagedNode, other: StagedNode): Promise<Check> {
  const key = "clients/quiet";
  const source = new EventSource(`${node.url}/watch?key=${key}`);
  node.stage.defer(() => source.close());
  const seen: string[] = [];
  source.addEventListener("put", ({ data }) => seen.push((JSON.parse(String(data)) as { value: string }).value));
  await new Promise((resolve) => {
    source.addEventListener("open", resolve);
  });
  await sleep(quietMs);
  await node.kill();
  await put(other, key, "while the node is gone");
  await node.start();
  await eventually(reconnectMsMax, () => seen.length > 0);
  await put(other, key, "after it");
  await eventually(reconnectMsMax, () => seen.length > 1);
  return {
    what: `${withVersion("eventsource")}: events on an idle watch whose node was down for the first`,
    wanted: "2",
    measured: String(seen.length),
    holds: seen.join() === "while the node is gone,after it",
  };
}

async function put(node: StagedNode, key: string, body: string): Promise<void> {
  const response = await fetch(`${node.url}/key/${key}`, { method: "PUT", body });
  if (!response.ok) throw new Error(`PUT returned ${response.status}: ${await response.text()}`);
}
