/**
 * @module
 * The example of README.md, word for word: a test compares them. app-examples.test.ts runs it.
 */
/* oxlint-disable no-console */

import { auto } from "balsa";

const balsa = await auto({ name: "shop" });
const { client } = balsa;

await client.putJson("flags/greeting", "hello");
const flags = await client.follow("flags/"); // A local map that stays current.
client.schedule("report", "* * * * * *", async () => {
  console.log(flags.get("greeting"), await client.increment("reports")); // Each second, in one process.
});
process.once("SIGINT", () => void balsa.close());
