/**
 * @module
 * The part of the client that the console needs. Without the other recipes, the bundle is much smaller.
 */

import { type HistoryPage, type HistoryPageOptions, readHistoryPage } from "../../client/api/history.ts";
import { Caller } from "../../client/call/caller.ts";
import { ClusterLink } from "../../client/call/cluster-link.ts";
import { callerOptionsOf } from "../../client/call/member-follower.ts";
import type { ClientOptions } from "../../client/check/client-options.ts";
import { KeyClient } from "../../client/key-client.ts";
import { QueueLayout } from "../../client/recipes/queue/layout.ts";
import type { QueueContext } from "../../client/recipes/queue/orphans.ts";
import { type QueueControls, queueControls } from "../../client/recipes/queue/work-queue.ts";
import { TaskRequests } from "../../client/tasks/requests.ts";
import { FetchTransport } from "../../client/transport/fetch-transport.ts";

export class ConsoleClient extends KeyClient {
  readonly queue: (name: string) => QueueControls;
  /** For the changes that a queue's methods do not offer. `prefix` is that of its keys. */
  readonly queueContext: (prefix: string) => QueueContext;
  readonly link: ClusterLink;
  readonly read: ClusterLink["read"];
  readonly historyPage: (options: HistoryPageOptions) => Promise<HistoryPage>;
  readonly #caller: Caller;

  constructor(options: Pick<ClientOptions, "endpoints" | "token">) {
    const caller = new Caller(callerOptionsOf(options, new FetchTransport(), {}));
    const link = new ClusterLink(caller, { session: false, repeatWrites: true });
    super(link);
    this.#caller = caller;
    this.link = link;
    this.read = link.read.bind(link);
    this.historyPage = (page) => readHistoryPage(link, page);
    const requests = new TaskRequests(link);
    this.queue = (name) => queueControls(this, requests, name);
    this.queueContext = (prefix) => ({
      client: this,
      runtime: requests,
      clock: link.clusterClock,
      layout: new QueueLayout(prefix),
    });
  }

  close(): void {
    this.#caller.close();
  }
}
