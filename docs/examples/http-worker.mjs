import { BalsaClient } from "balsa/client";

const client = new BalsaClient({ endpoints: ["127.0.0.1:8091"] });
client.queue("squares").work(forward, { keep: "1h" });

async function forward(value, { signal }) {
  const response = await fetch("http://127.0.0.1:8000", { method: "POST", body: JSON.stringify(value), signal });
  if (!response.ok) throw new Error(`status ${response.status}`);
  return await response.json();
}
