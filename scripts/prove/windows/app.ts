/**
 * @module
 * The app of the experiment `windows`, which copies it into a project with the installed package. It counts its starts.
 * Its arguments: how it ends, and optionally a folder for backups.
 */

import type * as Balsa from "../../../src/index.ts";

export type Ending = "close()" | "process.exit()" | "Ctrl-C" | "close() at Ctrl-C";

const installed = "balsa";
const { auto } = (await import(installed)) as typeof Balsa;
const [ending, directory] = process.argv.slice(2) as [Ending, string?];

const balsa = await auto({ name: "shop", ...(directory && { backups: { directory, restore: true } }) });
const { client } = balsa;
if (ending === "close() at Ctrl-C") process.once("SIGINT", () => void balsa.close());

await client.put("large", new Uint8Array(300_000), { timeoutMs: 60_000 });
process.stdout.write(`start ${await client.increment("starts", 1, { timeoutMs: 60_000 })}\n`);

if (ending === "close()") await balsa.close();
else if (ending === "process.exit()") process.exit(0);
else {
  client.singleton("bot", () => void process.stdout.write("the singleton runs\n"), { ttl: "10m" });
  client.schedule("report", "* * * * * *", async () => {
    process.stdout.write(`tick ${await client.increment("ticks")}\n`);
  });
}
