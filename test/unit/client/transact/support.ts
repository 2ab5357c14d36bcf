/**
 * @module
 * A cluster in memory for each test, and a point at which a test can hold a callback.
 */

import { afterEach, beforeEach } from "mocha";
import type { BalsaClient } from "../../../../src/client/index.ts";
import { type MemoryCluster, memoryCluster } from "../../../../src/testing/index.ts";

interface Stage {
  cluster: MemoryCluster;
  client: BalsaClient;
  /** Stands for another process. */
  other: BalsaClient;
}

/** Call this inside `describe`. The fields are set before each test. */
export function useStage(): Stage {
  const stage = {} as Stage;
  beforeEach(async () => {
    stage.cluster = await memoryCluster({ now: new Date("2030-01-01") });
    stage.client = stage.cluster.connect({ timeoutMs: 60_000 });
    stage.other = stage.cluster.connect();
  });
  afterEach(() => stage.cluster.close());
  return stage;
}

export function gate(): { readonly opened: Promise<void>; readonly open: () => void } {
  let open = (): void => undefined;
  const opened = new Promise<void>((resolve) => (open = resolve));
  return { opened, open };
}
