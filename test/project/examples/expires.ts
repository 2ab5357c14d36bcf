/**
 * @module
 * An example of docs/guides/recipes.md, word for word: a test compares them, and runs this one.
 */
/* oxlint-disable no-console */

import { BalsaClient } from "balsa/client";

await using client = new BalsaClient({ endpoints: ["127.0.0.1:8091"] });

await client.put("invitations/ada", "pending", { expires: "30d" });
const invitation = await client.getItem("invitations/ada");

const days = Math.round((Number(invitation?.expires) - Date.now()) / 86_400_000);
console.log(days === 30 ? "expires" : "stays");
