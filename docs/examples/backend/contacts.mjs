// contacts.mjs
import { Hono } from "hono";

/** Returns why the contact is rejected, if it is. */
export async function addContact(client, tenant, id, contact) {
  if (typeof contact?.email !== "string") return "the address is missing";
  const address = `emails/${tenant}/${contact.email.toLowerCase()}`;
  return await client.transact(async (tx) => {
    const owner = await tx.getText(address);
    if (owner) return owner === id ? undefined : "the address is taken";
    tx.put(address, id);
    tx.putJson(`contacts/${tenant}/${id}`, contact);
    return undefined;
  });
}

export function contacts(client) {
  return new Hono().post("/", async (c) => {
    const id = crypto.randomUUID();
    const error = await addContact(client, c.get("tenant"), id, await c.req.json());
    return error ? c.json({ error }, 422) : c.json({ id }, 201);
  });
}
