/**
 * @module
 * The example of README.md, word for word: a test compares them, and runs this one.
 */
/* oxlint-disable no-console */

import { startCluster } from "balsa";

const cluster = await startCluster({ nodes: 3 });
const { client } = cluster;

await client.put("config/port", "8080");
console.log(await client.getText("config/port"));

const lock = await client.lock("jobs/nightly");
console.log("only one program at a time gets here");
await lock.release();
await cluster.close();
