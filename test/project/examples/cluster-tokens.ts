/**
 * @module
 * Creates the first token as docs/guides/embedding.md, "One node" describes. A test runs it.
 */

import assert from "node:assert/strict";
import { BalsaClient, startCluster } from "balsa";

await using cluster = await startCluster({ tokens: "required" });
const { token } = await cluster.client.tokens.create("app", { read: ["jobs/"], write: ["jobs/"] });

const app = new BalsaClient({ endpoints: cluster.nodes.map((node) => node.httpUrl), token });
await app.put("jobs/1", "due");
await assert.rejects(app.put("config/port", "8080"), { code: "FORBIDDEN" });
app.close();
