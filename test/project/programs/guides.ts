/**
 * @module
 * For each of three guides, a program that prints the page's `text` blocks.
 */

import { example } from "../../support/docs/examples.ts";
import { connect } from "./connect.ts";

export const keys: string = `${connect}
  ${example("docs/guides/keys.md")}

  // The guide's loop lists again after a compaction.
  const levels = stockLevels();
  await levels.next();
  await client.put("stock/tea", "8");
  await client.compact((await client.put("stock/tea", "7")).revision);
  if ((await levels.next()).value?.get("stock/tea") !== "7") throw new Error("it did not list again");
  await levels.return(undefined);`;

export const queues: string = `${connect}
  import { setTimeout } from "node:timers/promises";
  import { PermanentError } from "balsa/client";

  async function stopWhenEmpty(name: string, worker: { stop(): Promise<unknown> }): Promise<void> {
    const queue = client.queue(name);
    while (await queue.counts().then(({ waiting, running }) => waiting + running > 0)) await setTimeout(20);
    await worker.stop();
  }

  ${example("docs/guides/queues.md", "Debounce an item")}
  await stopWhenEmpty("drafts", saver);
  ${example("docs/guides/queues.md", "Fail without a retry")}
  await stopWhenEmpty("invitations", inviter);
  ${example("docs/guides/queues.md", "Groups")}
  await stopWhenEmpty("reports", reporter);`;

export const recipes: string = `${connect}
  import { once } from "node:events";
  import { BalsaError } from "balsa/client";

  /** Loses the lock during the second page. */
  async function addToIndex(page: string, lost: AbortSignal): Promise<void> {
    if (page !== "prices") return;
    await Promise.all([once(lost, "abort"), client.deleteRange({ prefix: "balsa/lock/search-index/" })]);
  }

  ${example("docs/guides/recipes.md", "Stop when the lock is lost")}
  ${example("docs/guides/recipes.md", "What a lock does not promise")}`;
