/**
 * @module
 * An example of docs/guides/recipes.md, word for word: a test compares them, and runs this one.
 */

import { BalsaClient } from "balsa/client";

const client = new BalsaClient({ endpoints: ["127.0.0.1:8091", "127.0.0.1:8092", "127.0.0.1:8093"] });

await client.lock("jobs/nightly", { waitMs: 5_000 }, async (lock) => {
  await client.txn({ if: [lock.held], then: [{ put: { key: "jobs/nightly/done", value: "1" } }] });
});

const videos = ["a", "b", "c", "d", "e"];
const encode = (video: string): Promise<unknown> => client.put(`encoded/${video}`, "");
await Promise.all(videos.map((video) => client.lock("encoder", { holders: 3 }, () => encode(video))));
client.close();
