/**
 * @module
 * The part of the client that the console needs. Without the other recipes, the bundle is much smaller.
 */

import type { Caller } from "../../client/call/caller.ts";
import { ClusterLink } from "../../client/call/cluster-link.ts";
import { createCaller } from "../../client/call/member-follower.ts";
import { type ClientOptions, checkClientOptions } from "../../client/check/client-options.ts";
import { type ClientInternals, setInternalsOf } from "../../client/internals.ts";
import { KeyClient } from "../../client/key-client.ts";
import { type QueueControls, queueControls } from "../../client/recipes/queue/work-queue.ts";
import { TaskRuntime } from "../../client/tasks/runtime.ts";
import { FetchTransport } from "../../client/transport/fetch-transport.ts";

export class ConsoleClient extends KeyClient {
  readonly queue: (name: string) => QueueControls;
  readonly read: ClusterLink["read"];
  readonly #caller: Caller;

  constructor(options: Pick<ClientOptions, "endpoints" | "token">) {
    checkClientOptions(options);
    const caller = createCaller(options, new FetchTransport(), {});
    const link = new ClusterLink(caller, { session: false, repeatWrites: true });
    super(link);
    this.#caller = caller;
    this.read = link.read.bind(link);
    const tasks = new TaskRuntime(link);
    this.queue = (name) => queueControls(this, tasks, name);
    // `historyPage` needs the link. The other internals serve channels, which the bundle omits.
    setInternalsOf(this, { link, runtime: tasks } as ClientInternals);
  }

  close(): void {
    this.#caller.close();
  }
}
