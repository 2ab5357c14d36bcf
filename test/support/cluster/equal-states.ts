/**
 * @module
 * Checks that the same log produces the same state on every node, by comparing state hashes at the same applied index.
 */

import { expect } from "chai";
import { until } from "../until.ts";

interface StateStatus {
  readonly appliedIndex: number;
  readonly commitIndex: number;
  readonly revision: number;
  readonly alarms: readonly { readonly kind: string }[];
  readonly storage: { readonly stateHash: number };
}

/**
 * Needs a cluster without concurrent writes. Rejects if the nodes do not reach the same index in time, or if their
 * states differ.
 */
export async function expectEqualStates(urls: readonly string[]): Promise<void> {
  const stands = await until("all nodes have applied the same", async () => {
    const before = await statusesOf(urls);
    const after = await statusesOf(urls);
    const indices = new Set([...before, ...after].flatMap((stand) => [stand?.appliedIndex, stand?.commitIndex]));
    // Read twice, because a status taken during an apply mixes two indices.
    return indices.size === 1 ? after.filter((stand) => stand !== null) : undefined;
  });
  expect(stands).to.have.length(urls.length);
  const index = stands[0]?.appliedIndex;
  const states = stands.map(({ revision, storage }) => ({ revision, stateHash: storage.stateHash }));
  for (const state of states) expect(state, `after index ${index}`).to.deep.equal(states[0]);
  // Voters that are not among `urls` may be down.
  const alarms = stands.flatMap((stand) => stand.alarms).filter(({ kind }) => !kind.startsWith("voter-"));
  expect(alarms).to.deep.equal([]);
}

function statusesOf(urls: readonly string[]): Promise<(StateStatus | null)[]> {
  return Promise.all(
    urls.map(async (url) => {
      const response = await fetch(`${url}/status`, { signal: AbortSignal.timeout(2_000) }).catch(() => null);
      return response?.status === 200 ? ((await response.json()) as StateStatus) : null;
    }),
  );
}
