/**
 * @module
 * An example of docs/recipes.md, word for word: a test compares them, and runs this one.
 */

import { BalsaClient } from "balsa/client";

const client = new BalsaClient({ endpoints: ["127.0.0.1:8091", "127.0.0.1:8092", "127.0.0.1:8093"] });

import { runCoordinator } from "balsa/node-cron";
import cron from "node-cron";

cron.setRunCoordinator(runCoordinator(client));
const task = cron.schedule("0 6 * * *", () => client.increment("days"), { name: "count", distributed: true });

await task.destroy();
client.close();
