/**
 * @module
 * Checks that no acknowledged write of a load is missing.
 */

import { Agent } from "node:http";
import { inLanes, inThread } from "../concurrency.ts";
import { call, describeResult } from "../http-call.ts";
import { eventually, type StagedNode, until } from "../stage.ts";
import { keyOf, type LoadReport, valueOf } from "./load-protocol.ts";

const connections = 64;
const timeoutMs = 8_000;
const giveUpMs = 60_000;

interface VerifyOptions {
  readonly url: string;
  readonly prefix: string;
  readonly writer: Uint32Array;
  readonly sequence: Uint32Array;
}

/** One node's result: how many keys were wrong or missing, with an example. */
export interface VerifyResult {
  readonly checked: number;
  readonly wrong: number;
  readonly example: string | null;
}

/**
 * Waits until all nodes have applied the same index, then reads every acknowledged key from each node's own state
 * (`level=stale`). Throws if they do not converge within 30 s.
 */
export async function verifyOn(
  nodes: readonly StagedNode[],
  { prefix, writer, sequence }: LoadReport,
): Promise<VerifyResult[]> {
  nodes[0]?.log(`reading every acknowledged write on ${nodes.map(({ id }) => id).join(", ")}`);
  const isEqual = await eventually(30_000, async () => {
    const views = await Promise.all(nodes.map((node) => node.status()));
    const applied = new Set(views.map((view) => view?.appliedIndex ?? -1));
    return applied.size === 1 && views.every((view) => view !== null && view.appliedIndex === view.commitIndex);
  });
  if (!isEqual) throw new Error("the nodes have not applied the same within 30 s after the load");
  const results: VerifyResult[] = [];
  for (const { url } of nodes) results.push(await inThread(import.meta.url, verify, { url, prefix, writer, sequence }));
  return results;
}

/** A read without a response says nothing about its key, and is repeated. Throws if no response comes in a minute. */
export async function verify({ url, prefix, writer, sequence }: VerifyOptions): Promise<VerifyResult> {
  const agent = new Agent({ keepAlive: true, maxSockets: connections });
  let wrong = 0;
  let example: string | null = null;
  await inLanes(connections, writer.length, async (at) => {
    const key = keyOf(prefix, writer[at] ?? 0, sequence[at] ?? 0);
    const response = await until(giveUpMs, async () => {
      const result = await call({ agent, method: "GET", url: `${url}/key/${key}?level=stale`, timeoutMs });
      return typeof result === "object" && result.status !== 504 ? result : undefined;
    });
    if (response === undefined) throw new Error(`${url} has not served ${key} within ${giveUpMs / 1_000} s`);
    if (response.status === 200 && response.body === valueOf(key)) return;
    wrong += 1;
    example ??= `${key}: ${describeResult(response)}`;
  });
  return { checked: writer.length, wrong, example };
}
