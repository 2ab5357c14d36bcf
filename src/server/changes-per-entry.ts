/**
 * @module
 * Estimates how many keys an entry has changed on average, from a few revisions of the history. A leader needs that for
 * the cost of replaying the entries that it applied before its restart (`src/raft/replication/catch-up.ts`).
 */

import type { StateView } from "../kv/state-view.ts";

const samplesMax = 8;
/** A larger command is counted only in part. */
const rowsMax = 1024;

/** A whole number; 0 without history. */
export async function sampleChangesPerEntry(state: StateView): Promise<number> {
  const view = state.readView();
  try {
    const revisions = view.revision - view.historyFrom;
    const samples = Math.min(samplesMax, revisions);
    let changes = 0;
    for (let sample = 0; sample < samples; sample++) {
      const after = view.historyFrom + Math.floor(((sample + 0.5) * revisions) / samples);
      await view.visitChanges({ after, through: after + 1, rowsMax }, () => changes++);
    }
    // Some entries, such as renewals of leases, create no revision.
    return changes === 0 ? 0 : Math.round((changes / samples) * Math.min(1, view.revision / view.appliedIndex));
  } finally {
    await view.close();
  }
}
