// webhooks.mjs
import { Hono } from "hono";
import { bearerAuth } from "hono/bearer-auth";

export function webhooks(client, token) {
  const events = client.queue("billing");
  events.work(({ tenant, plan }, job) => job.done([{ put: { key: `plans/${tenant}`, value: plan } }]));

  return new Hono().post("/", bearerAuth({ token }), async (c) => {
    const event = await c.req.json();
    await events.add(event, { id: event.id, uniqueFor: "3d", orderingKey: event.tenant });
    return c.body(null, 202);
  });
}
