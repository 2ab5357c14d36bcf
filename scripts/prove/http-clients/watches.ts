/**
 * @module
 * Checks that a watch on an idle key misses no change while its node is briefly down.
 */

import { sleep } from "../../../src/base/async/timer.ts";
import { type StagedNode, until } from "../../stage/stage.ts";
import type { Check } from "../experiment.ts";
import type { ClientPackages, EventSourceClass } from "./packages.ts";

/** Longer than the keep-alive interval of an idle watch. */
const quietMs = 13_000;
/** Time for the node to restart and for the packages to reconnect, which they try every few seconds. */
const reconnectMsMax = 20_000;

/** `node` serves the watches and is killed. `other` accepts a write meanwhile. */
export async function quietWatchChecks(
  { eventSources }: ClientPackages,
  node: StagedNode,
  other: StagedNode,
): Promise<readonly Check[]> {
  const key = "clients/quiet";
  const watches = eventSources.map(
    ([name, constructor]) => new QuietWatch(name, constructor, `${node.url}/watch?key=${key}`),
  );
  try {
    await Promise.all(watches.map(({ opened }) => opened));
    await sleep(quietMs);
    await node.kill();
    await put(other, key, "while the node is gone");
    await node.start();
    await until(reconnectMsMax, async () => (watches.every(({ seen }) => seen.length > 0) ? true : undefined));
    await put(other, key, "after it");
    await until(reconnectMsMax, async () => (watches.every(({ seen }) => seen.length > 1) ? true : undefined));
    return watches.map(({ name, seen }) => ({
      what: `${name}: events on an idle watch whose node was down for the first`,
      wanted: "2",
      measured: String(seen.length),
      holds: seen.join() === "while the node is gone,after it",
    }));
  } finally {
    for (const watch of watches) watch.close();
  }
}

class QuietWatch {
  readonly name: string;
  readonly seen: string[] = [];
  readonly opened: Promise<void>;
  readonly #source: InstanceType<EventSourceClass>;

  constructor(name: string, constructor: EventSourceClass, url: string) {
    this.name = name;
    this.#source = new constructor(url);
    this.#source.addEventListener("put", ({ data }) => {
      const { value } = JSON.parse(String(data)) as { readonly value: string };
      this.seen.push(value);
    });
    this.opened = new Promise((resolve) => {
      this.#source.addEventListener("open", () => resolve());
    });
  }

  close(): void {
    this.#source.close();
  }
}

async function put(node: StagedNode, key: string, body: string): Promise<void> {
  const response = await fetch(`${node.url}/key/${key}`, { method: "PUT", body });
  if (!response.ok) throw new Error(`PUT returned ${response.status}: ${await response.text()}`);
}
