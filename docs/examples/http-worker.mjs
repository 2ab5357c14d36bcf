import { request } from "node:http";
import { text } from "node:stream/consumers";
import { BalsaClient } from "balsa/client";

const client = new BalsaClient({ endpoints: ["127.0.0.1:8091"] });
client.queue("squares").work(forward, { keep: "1h" });

// Unlike `fetch`, `request` has no time limit below the worker's `timeout`.
async function forward(value, { signal }) {
  const response = await new Promise((resolve, reject) => {
    const post = request("http://127.0.0.1:8000", { method: "POST", signal }, resolve);
    post.on("error", reject).end(JSON.stringify(value));
  });
  const body = await text(response);
  if (response.statusCode >= 300) throw new Error(`status ${response.statusCode}`);
  return JSON.parse(body);
}
