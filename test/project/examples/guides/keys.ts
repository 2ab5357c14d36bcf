/**
 * @module
 * The examples of docs/guides/keys.md, word for word: a test compares them, and runs these.
 */
/* oxlint-disable no-console */

import { BalsaError, historyOf, textOf } from "balsa/client";

const { BalsaClient } = await import("balsa/client");
await using client = new BalsaClient({ endpoints: process.argv.slice(2) });

await client.put("stock/tea", "12");
await client.putJson("products/drinks/tea", { name: "Green tea", price: 450 });

console.log(await client.getText("stock/tea"));
console.log(await client.getJson("products/drinks/tea"));
console.log(await client.getText("stock/coffee"));

const tea = await client.getItem("products/drinks/tea");
console.log(`written at revision ${tea?.modRevision}, version ${tea?.version}`);

const seen = await client.getItem("stock/tea");
await client.increment("stock/tea", -1); // Another instance sells one.

try {
  await client.put("stock/tea", "10", { condition: { modRevision: seen?.modRevision ?? 0 } });
} catch (error) {
  if (!(error instanceof BalsaError && error.code === "PRECONDITION_FAILED")) throw error;
  console.log("the stock has changed since it was read");
}

const left = await client.update<number>("stock/tea", (stock = 0) => {
  if (stock < 2) throw new Error("sold out");
  return stock - 2;
});
console.log(`${left} left`);

function order(id: string, customer: string): Promise<string> {
  return client.transact(async (tx) => {
    const owner = await tx.getText(`orders/${id}`);
    if (owner !== undefined) return `already placed by ${owner}`;
    tx.put(`orders/${id}`, customer);
    tx.put(`customers/${customer}/${id}`, "open");
    return "placed";
  });
}

console.log(await order("1001", "ada"));
console.log(await order("1001", "grace"));

await client.putAll({ "products/drinks/coffee": "{}", "products/drinks/cocoa": "{}", "products/food/cake": "{}" });

let cursor: string | undefined;
do {
  const page = await client.listPage({ prefix: "products/" }, { limit: 3, cursor });
  console.log(page.items.map(({ key }) => textOf(key)).join(" "));
  cursor = page.cursor;
} while (cursor !== undefined);

const { folders = [] } = await client.keysPage({ prefix: "products/" }, { delimiter: "/" });
console.log(folders.map(textOf).join(" "));

const { deleted } = await client.deleteRange({ prefix: "products/food/" }, { atomic: false });
console.log(`deleted ${deleted}`);

console.log(await client.getText("stock/tea", { revision: 1 }));

for await (const change of historyOf(client, { key: "stock/tea" })) {
  console.log(change.revision, change.kind === "put" ? textOf(change.item.value) : "deleted");
}

console.log(await client.getText("stock/tea", { level: "stale" }));

async function* stockLevels(): AsyncGenerator<ReadonlyMap<string, string>> {
  const range = { prefix: "stock/" };
  for (;;) {
    try {
      const stock = new Map<string, string>();
      const { revision } = await client.keysPage(range, { limit: 1 });
      for await (const { key, value } of client.list(range, { revision })) stock.set(textOf(key), textOf(value));
      yield stock;
      for await (const change of client.watch(range, { since: revision })) {
        if (change.kind === "put") stock.set(textOf(change.key), textOf(change.item.value));
        else stock.delete(textOf(change.key));
        yield stock;
      }
    } catch (error) {
      if (!(error instanceof BalsaError && error.code === "COMPACTED")) throw error;
    }
  }
}

for await (const stock of stockLevels()) {
  console.log(stock);
  if (stock.has("stock/coffee")) break;
  await client.put("stock/coffee", "30"); // A delivery arrives.
}

await client.put("carts/ada", "tea", { expires: "30m" });
const cart = await client.getItem("carts/ada");
console.log(`the cart ends in ${Math.round((Number(cart?.expires) - Date.now()) / 60_000)} minutes`);

const lease = await client.leases.hold("10s");
await client.put("tills/1", "open", { lease: lease.id });
console.log(await client.getText("tills/1"));
await lease.release();
console.log(await client.getText("tills/1"));

// The guide's loop lists again after a compaction.
const levels = stockLevels();
await levels.next();
await client.put("stock/tea", "8");
await client.compact((await client.put("stock/tea", "7")).revision);
if ((await levels.next()).value?.get("stock/tea") !== "7") throw new Error("it did not list again");
await levels.return(undefined);
