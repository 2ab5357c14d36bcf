/**
 * @module
 * What an app can run short of, and how the experiment causes and ends each shortage.
 */

import { sleep } from "../../../src/base/async/timer.ts";
import { type BalsaClient, textOf } from "../../../src/client/index.ts";
import { eventually } from "../../stage/stage.ts";
import type { DrivenApp, Expectation } from "./driven-app.ts";
import type { SmallDisk } from "./small-disk.ts";

export interface Setting {
  readonly app: DrivenApp;
  /** A client in the driver's process. It has a node only if that is not the app's own. */
  readonly client: BalsaClient;
  readonly disk: SmallDisk | undefined;
}

export interface Shortage extends Expectation {
  readonly name: string;
  /** Default: a node in another process, on an ordinary disk. */
  readonly node?: "on a small disk" | "in the app";
  begin(setting: Setting): Promise<unknown>;
  end(setting: Setting): Promise<unknown>;
}

const hourMs = 3_600_000;
/** Longer than the default `ttl` of tasks, and the default timeout of calls. */
const blockedMs = 12_000;
/** More than a node with 1024 open files serves. */
const watchesTaken = 400;

function fullDisk(name: string, freeMebibytes: number, mustWork?: RegExp): Shortage {
  return {
    ...{ name, node: "on a small disk", cause: /nearly full|STORAGE_FULL/, mustWork },
    async begin({ client, disk }) {
      disk?.leave(freeMebibytes);
      const probe = (): Promise<unknown> => (mustWork ? client.put("probe", "") : client.leases.grant("1s"));
      const isFull = (): Promise<boolean> =>
        probe().then(
          () => false,
          () => true,
        );
      if (!(await eventually(10_000, isFull))) throw new Error("the disk does not count as full");
    },
    end: async ({ disk }) => disk?.free(),
  };
}

const noDescriptors: Shortage = {
  name: "no descriptors",
  cause: /EMFILE|open files|descriptors/,
  begin: ({ app }) => app.send({ kind: "takeDescriptors" }),
  end: ({ app }) => app.send({ kind: "freeDescriptors" }),
};

const noWatches: Shortage = {
  name: "no watches left",
  cause: /watch/,
  async begin({ client }) {
    const watches = Array.from({ length: watchesTaken }, (_, at) => client.watch({ prefix: `user/${at}/` }));
    await Promise.race([Promise.allSettled(watches.map(({ started }) => started)), sleep(3_000)]);
  },
  end: async ({ client }) => client.close(),
};

function clockJump(name: string, offsetMs: number): Shortage {
  return {
    name,
    cause: /clock|ahead|expires/,
    begin: ({ app }) => app.send({ kind: "setClock", offsetMs }),
    end: ({ app }) => app.send({ kind: "setClock", offsetMs: 0 }),
  };
}

const tickKeys = ["balsa/schedule/schedule-1/state", "cron/node-cron-1", "cron/nest-cron-1"];

/** What a node's clock that was ahead leaves behind. Only the operator's reset ends it. */
const storedTickAhead: Shortage = {
  name: "a stored tick that is ahead",
  cause: /balsa del/,
  async begin({ client }) {
    const tick = new Date(Date.now() + 8 * hourMs).toISOString();
    for (const key of tickKeys) {
      const stored = textOf((await client.get(key))?.value ?? new Uint8Array());
      await client.put(key, stored.startsWith("{") ? JSON.stringify({ ...JSON.parse(stored), last: tick }) : tick);
    }
  },
  end: ({ client }) => Promise.all(tickKeys.map((key) => client.delete(key))),
};

const blockedThread: Shortage = {
  name: "a blocked main thread",
  begin: ({ app }) => app.send({ kind: "block", ms: blockedMs }),
  end: () => Promise.resolve(),
};

export const shortages: readonly Shortage[] = [
  fullDisk("a full disk", 48, /^(lock|election|singleton|schedule|backlog|service|relay|node-cron|nest-cron)/),
  fullDisk("a disk below its floor", 24),
  noDescriptors,
  { ...noDescriptors, name: "no descriptors, with a node in the app", node: "in the app" },
  noWatches,
  // node-cron blocks the app while it lists every missed second. Hours of them would use up the time limit.
  clockJump("a clock that jumps ahead", hourMs / 2),
  clockJump("a clock that jumps back", -8 * hourMs),
  storedTickAhead,
  blockedThread,
  { ...blockedThread, name: "a blocked main thread, with a node in the app", node: "in the app" },
];
