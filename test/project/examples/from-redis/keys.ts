/**
 * @module
 * The keys of docs/guides/from-redis.md, word for word, and the calls of its table, with their results.
 */

import assert from "node:assert/strict";
import { textOf } from "balsa/client";
import { memoryCluster } from "balsa/testing";

const cluster = await memoryCluster();
const { client } = cluster;

// SET EX and NX, TTL and MGET.
await client.put("code", "4711", { expires: "60s" });
await assert.rejects(client.put("code", "0815", { condition: "absent" }), { code: "PRECONDITION_FAILED" });
assert.equal((await client.getItem("code"))?.expires?.getTime(), cluster.now.getTime() + 60_000);
assert.deepEqual(await Promise.all(["code", "none"].map((key) => client.getText(key))), ["4711", undefined]);
await cluster.advance("60s");
assert.equal(await client.getText("code"), undefined);

function getDel(key: string): Promise<string | undefined> {
  return client.transact(async (tx) => {
    const value = await tx.getText(key);
    tx.delete(key);
    return value;
  });
}

await client.put("code", "4711");
assert.deepEqual((await Promise.all([getDel("code"), getDel("code")])).filter(Boolean), ["4711"]);

// The longest key.
assert.equal(await client.getText("k".repeat(4096)), undefined);
await assert.rejects(client.getText("k".repeat(4097)), /4096/);

// A set.
for (const member of ["ada", "bob", "ada", "eve"]) await client.put(`admins/${member}`, "");
await client.delete("admins/eve");
const members: string[] = [];
for await (const { key } of client.keys({ prefix: "admins/" })) members.push(textOf(key));
assert.deepEqual(members, ["admins/ada", "admins/bob"]);

// A list, and a maximum.
await Promise.all([1, 3, 2].map((entry) => client.update<number[]>("list", (list = []) => [...list, entry])));
assert.deepEqual(
  (await client.getJson<number[]>("list"))?.toSorted((one, other) => one - other),
  [1, 2, 3],
);
for (const value of [1, 3, 2]) await client.update<number>("max", (old = value) => Math.max(old, value));
assert.equal(await client.getJson("max"), 3);

// A lock by owner, and one of several keys.
await client.put("locks/a", "ada", { condition: "absent", expires: "30s" });
for (const owner of ["bob", "ada"]) {
  const key = "locks/a";
  const { succeeded } = await client.txn({
    if: [{ key, target: "value", op: "=", operand: owner }],
    then: [{ delete: { key } }],
  });
  assert.equal(succeeded, owner === "ada");
}
for (const keys of [
  ["locks/a", "locks/b"],
  ["locks/c", "locks/b"],
]) {
  await client.txn({
    if: keys.map((key) => ({ key, target: "version", op: "=", operand: 0 })),
    then: keys.map((key) => ({ put: { key, value: "ada", expires: "30s" } })),
  });
}
assert.deepEqual([await client.getText("locks/b"), await client.getText("locks/c")], ["ada", undefined]);

// A binary message.
const received: Buffer[] = [];
const updates = client.channel<string>("updates");
const subscription = await updates.subscribe((text) => received.push(Buffer.from(text, "base64")));
await updates.publish(Buffer.of(0, 255).toString("base64"));
await cluster.advance("1s");
assert.deepEqual(received, [Buffer.of(0, 255)]);
await subscription.stop();
await cluster.close();
