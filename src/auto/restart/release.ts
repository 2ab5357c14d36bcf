/**
 * @module
 * Under an instance that runs alone, frees what ended processes held, so that a restart does not wait for their leases.
 *
 * Each process lists the leases of its recipes in a file, and other processes on the directory revoke them once it has
 * ended. Three rules ensure that they never revoke the lease of a process that still works:
 *
 * - Only the kernel proves an end (`proof.ts`).
 * - A file counts only in its scope, so other containers and copies of the directory ignore it (`system.ts`).
 * - Only listed leases are revoked, in the cluster that granted them.
 *
 * If a signal has ended the process, its running queue items are given back before the revocation, so their attempts do
 * not count.
 */

import { onAbort } from "../../base/async/abort.ts";
import { sleep } from "../../base/async/timer.ts";
import { textOf } from "../../base/bytes.ts";
import { codeOf } from "../../base/errors/caught.ts";
import type { BalsaClient } from "../../client/balsa-client.ts";
import { expectStatus } from "../../client/call/cluster-link.ts";
import { internalsOf } from "../../client/internals.ts";
import { giveBackItems, layoutOfWorker } from "../../client/recipes/queue/orphans.ts";
import type { LeaseFiles, ListedLease } from "./lease-files.ts";

const sweepMs = 250;
/** The pause while no other process lists leases. */
const loneSweepMs = 1_000;
/** How long `auto` waits for the first sweep. */
const firstSweepMsMax = 2_000;

/** Lists the client's leases, and sweeps until the client closes. Resolves after the first sweep, and never rejects. */
export async function startReleasing(client: BalsaClient, files: LeaseFiles): Promise<void> {
  const { link } = internalsOf(client);
  link.onRecipeLease = (lease, cluster) => {
    if (cluster.id !== undefined) files.add(lease, cluster.id);
  };
  link.onLockWithTtl = (lease) => files.markLasting(lease);
  onAbort(link.closing, () => files.close());
  const sweep = (): Promise<void> =>
    files
      .sweep(async ({ leases, isInterrupted }) => {
        for (const lease of leases) await release(client, lease, isInterrupted);
      })
      // The next sweep tries again, and the leases expire in any case.
      .catch(() => undefined);
  const first = sweep();
  void first.then(async () => {
    for (;;) {
      await sleep(files.hasOthers ? sweepMs : loneSweepMs, link.closing, { background: true });
      if (link.closed) return;
      await link.detached(sweep);
    }
  });
  await sleep(firstSweepMsMax, undefined, { until: first });
}

/** Any number of processes may do this at once. */
async function release(client: BalsaClient, listed: ListedLease, isInterrupted: boolean): Promise<void> {
  const { link, runtime } = internalsOf(client);
  try {
    const { ttlMs, keys } = await client.leases.get(listed.id);
    const { cluster, clock } = link;
    if (cluster.id !== listed.clusterId || ttlMs !== listed.ttlMs) return;
    // Before the revocation, after which any worker would count the attempts.
    for (const key of isInterrupted ? keys.map(textOf) : []) {
      const layout = layoutOfWorker(key);
      if (layout !== undefined) await giveBackItems({ client, runtime, clock, layout }, key);
    }
    expectStatus(await link.write({ method: "DELETE", path: `/lease/${listed.id}`, cluster }, {}), 204);
  } catch (cause) {
    if (codeOf(cause) !== "LEASE_NOT_FOUND") throw cause;
  }
}
