// server.mjs
import { serve } from "@hono/node-server";
import { auto } from "balsa";
import { Hono } from "hono";
import { createAuth } from "./auth.mjs";
import { contacts } from "./contacts.mjs";
import { imports } from "./imports.mjs";
import { webhooks } from "./webhooks.mjs";

const { PORT = "3000", WEBHOOK_TOKEN } = process.env;
const { client } = await auto({ name: "contacts" });
const auth = await createAuth(client, `http://localhost:${PORT}`);

const app = new Hono();
app.all("/api/auth/*", (c) => auth.handler(c.req.raw));
app.route("/webhooks", webhooks(client, WEBHOOK_TOKEN));
app.use(async (c, next) => {
  const session = await auth.api.getSession({ headers: c.req.raw.headers });
  if (!session) return c.text("sign in first", 401);
  c.set("tenant", session.user.id);
  return next();
});
app.route("/contacts", contacts(client));
app.route("/imports", imports(client));

serve({ fetch: app.fetch, port: Number(PORT) }, () => console.log("listening"));
