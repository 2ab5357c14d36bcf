// imports.mjs
import { PermanentError } from "balsa";
import { Hono } from "hono";
import { addContact } from "./contacts.mjs";

export function imports(client) {
  const rows = client.queue("rows");
  const reports = client.queue("reports");

  async function importRow({ tenant, contact }, job) {
    const error = await addContact(client, tenant, job.id, contact);
    if (error) throw new PermanentError(error);
  }
  rows.work(importRow, { concurrency: 20 });
  reports.work((tenant, { batch }) => console.log(`mail to ${tenant}: ${batch.done} imported, ${batch.dead} rejected`));

  const batchId = (c) => `${c.get("tenant")}/${c.req.param("name")}`;
  return new Hono()
    .put("/:name", async (c) => {
      const tenant = c.get("tenant");
      const group = { id: tenant, concurrency: 3 };
      const items = (await c.req.json()).map((contact) => ({ value: { tenant, contact }, group }));
      await rows.addBatch(batchId(c), items, { finally: { queue: reports, value: tenant } });
      return c.body(null, 202);
    })
    .get("/:name", async (c) => {
      const progress = await rows.batch(batchId(c));
      return progress ? c.json(progress) : c.notFound();
    })
    .onError((error, c) => {
      if (error.code === "BAD_REQUEST") return c.text(error.message, 400);
      if (error.code === "PRECONDITION_FAILED") return c.text("this import was cancelled", 409);
      throw error;
    });
}
