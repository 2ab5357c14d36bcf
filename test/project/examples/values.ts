/**
 * @module
 * An example of docs/recipes.md, word for word: a test compares them, and runs this one.
 */
/* oxlint-disable no-console */

import { BalsaClient } from "balsa/client";

await using client = new BalsaClient({ endpoints: ["127.0.0.1:8091"] });

await client.putJson("admins", ["ada"]);
await client.update<string[]>("admins", (admins = []) => [...admins, "grace"]);
const admins = await client.getJson<string[]>("admins");
const attempts = await client.increment("logins/ada", 1, { ttl: "15m" });

console.log(`${admins?.join()} ${attempts}`);
