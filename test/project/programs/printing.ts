/**
 * @module
 * Programs around the shorter examples, with their output. They share a cluster.
 */

import { example } from "../../support/docs/examples.ts";
import { connect } from "./connect.ts";

export interface PrintingProgram {
  readonly code: string;
  /** Default: nothing. */
  readonly prints?: string;
  /** The key that it watches. It keeps running, and is stopped after its output. */
  readonly watches?: string;
}

const cache = "docs/guides/cache.md";
const channels = "docs/guides/channels.md";
const frameworks = "docs/guides/frameworks.md";
const queues = "docs/guides/queues.md";
const recipes = "docs/guides/recipes.md";
const reference = "docs/reference/client.md";
const testing = "docs/guides/testing.md";

export const printing: Readonly<Record<string, PrintingProgram>> = {
  adapters: {
    code: `${connect}
      import { createServer } from "node:http";
      import express from "express";

      const app = express();
      const { promise: shown, resolve: showOrder } = Promise.withResolvers<number>();
      const secret = "of this example";
      const quiet = { telemetry: { enabled: false }, logger: { disabled: true } };
      const authOptions = { baseURL: "http://localhost", secret, ...quiet };

      ${example(frameworks, "Keep sessions")}
      ${example(frameworks, "With Better Auth")}
      await auth.api.getSession({ headers: new Headers() });
      ${example(frameworks, "Limit requests")}
      ${example(frameworks, "rate-limiter-flexible")}
      ${example(frameworks, "Cache with keyv")}
      ${example(frameworks, "With OpenFeature")}
      ${example(frameworks, "With node-cron")}
      ${example(channels)}
      ${example("docs/guides/tracing.md")}

      endTracing();
      await io.listen(createServer()).close();
      await shown;
      await subscription.stop();
      await task.destroy();
      console.log(await codes.get("ann"), isOn);
      await OpenFeature.close();`,
    prints: "4711 false\n",
  },

  cacheSources: { code: example(cache, "Sources"), prints: "Ann Lee\n" },
  storeCache: { code: example(cache, "In the memory of a program"), prints: "true\n" },
  memoryCluster: { code: example(testing, "A cluster in memory"), prints: "2030-01-01T00:00:30.000Z\n" },
  realNodes: { code: example(testing, "Real nodes") },
  node: { code: example("docs/guides/embedding.md") },
  nodeWithTls: {
    code: `${example("docs/operate/tls.md")}
      await node.ready();
      await node.client.put("greeting", "hello");
      await node.close();`,
  },

  client: { code: example(reference, "The client"), prints: "config/host a\nconfig/port 8081\n" },
  clientWithTls: { code: `${example(reference, "TLS and tokens")} client.close();` },
  watch: {
    code: `${connect}
      import { textOf } from "balsa/client";
      ${example(reference, "Watches")}`,
    prints: "put config/port ",
    watches: "config/port",
  },
  watchRanges: {
    code: `${connect}
      import { textOf, watchRanges } from "balsa/client";
      ${example(reference, "Many watches")}`,
    prints: "put config/port\n",
  },
  history: {
    code: `${connect}
      import { historyOf, textOf } from "balsa/client";
      await client.put("limit", "20");
      await client.delete("limit");
      ${example(reference, "The history of a key")}`,
    prints: "deleted\n20\n",
  },

  queue: {
    code: `${connect}
      ${example(queues, "Queues")}
      await worker.stop();
      ${example(queues, "Repeat an item")}
      ${example(queues, "Wait for a result")}
      console.log(square);
      await squarer.stop();`,
    prints: "digest/ada 0 6 * * MON\n49\n",
  },
  orderedItems: {
    code: `${connect}
      import { addOperation } from "balsa/client";
      ${example(queues, "Order per key")}
      ${example(queues, "Add an item in a transaction")}
      await webhooks.finished("refund/42");
      await deliverer.stop();
      await ledger.clear("waiting");
      ${example(queues, "Exactly once")}
      const payment = await payments.add(5);
      while ((await payments.get(payment)) !== undefined);
      console.log(await client.getJson("balance"));
      await booker.stop();`,
    prints: "tenant-7 created\ntenant-7 paid\ntenant-7 shipped\ntenant-7 refunded\n5\n",
  },
  failedItems: {
    code: `${connect}
      import { EventEmitter, once } from "node:events";

      const events = new EventEmitter();
      async function sendOnce(id: string, recipient: string): Promise<void> {
        console.log("sent", id, "to", recipient);
        await sender.stop();
        events.emit("stopping");
      }
      ${example(queues, "Stops and crashes")}
      await Promise.all([once(events, "stopping"), newsletters.add(["ada", "grace"], { id: "may" })]);
      await sender.stop();
      console.log((await newsletters.get("may"))?.state);

      const mails = client.queue<string>("failing-mails");
      const failing = mails.work(() => Promise.reject(new Error("no server")), {
        attempts: 1,
        onError: () => void events.emit("failed"),
      });
      await Promise.all([once(events, "failed"), mails.add("ada", { id: "welcome" })]);
      await failing.stop();
      ${example(queues, "Inspect and control")}
      console.log((await mails.get("welcome"))?.state);`,
    prints: "sent may to ada\nwaiting\nretrying welcome, which failed with: no server\nwaiting\n",
  },

  schedule: { code: `${connect} ${example(recipes, "Run a job on a schedule")} await task.stop();` },
  locks: {
    code: `${connect}
      const videos = ["a", "b", "c", "d", "e"];
      const encode = (video: string) => client.put("encoded/" + video, "");
      ${example(recipes, "Locks and elections")}
      ${example(recipes, "Several holders")}`,
  },
  election: {
    code: `${connect}
      ${example(recipes, "Elections")}
      console.log(new TextDecoder().decode(leader?.value));`,
    prints: "host-1:8080\n",
  },
  settingsAndServices: {
    code: `${connect}
      const sendMail = (held: unknown) => console.log(held);
      ${example(recipes, "Keep flags and settings current")}
      for (const [name, url] of urls) console.log(hosts.get(name), url.host);
      ${example(recipes, "Run something in one process")}
      ${example(recipes, "Find the instances of a service")}
      await registration.stop();`,
    prints: "http://10.0.0.1:3000\n",
  },
};
