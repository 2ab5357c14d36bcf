// A shop whose instances share a flag, sessions, a rate limit and a scheduled job, with no other server.
//
//   npm install express express-session express-rate-limit
//   export SESSION_SECRET=$(openssl rand -hex 32)
//   PORT=3001 node app.mjs & PORT=3002 node app.mjs & PORT=3003 node app.mjs &
//
// The three processes share one node in .balsa. In the same folder, run:
//
//   npx balsa put flags/greeting '"Good morning"'
//   curl 127.0.0.1:3002/
//   curl -c jar -b jar -X POST 127.0.0.1:3001/cart/tea
//   curl -c jar -b jar -X POST 127.0.0.1:3003/orders
//
// In production, BALSA_PEER, BALSA_SECRET and BALSA_DATA make the same code a cluster: see docs/guides/auto.md.

import { auto } from "balsa";
import { rateLimitStore } from "balsa/express-rate-limit";
import { sessionStore } from "balsa/express-session";
import express from "express";
import { rateLimit } from "express-rate-limit";
import session from "express-session";

const { PORT = "3000", REPORT_CRON = "* * * * *", SESSION_SECRET } = process.env;
if (!SESSION_SECRET) throw new Error("set SESSION_SECRET to the same random text for all instances");

// Resolves when the store is ready.
const balsa = await auto({ name: "shop" });
const { client } = balsa;

// A local map that stays current.
const flags = await client.follow("flags/");

// Every instance schedules the job, and one of them runs each tick.
const report = client.schedule("report", REPORT_CRON, async ({ tick }) => {
  console.log(`report ${tick.toISOString()}: ${(await client.getText("orders")) ?? 0} orders`);
});

const app = express();
app.use(
  session({
    store: sessionStore(client),
    secret: SESSION_SECRET,
    resave: false,
    saveUninitialized: false,
    cookie: { maxAge: 30 * 86_400_000, sameSite: "lax", secure: "auto" },
  }),
);

app.get("/", (request, response) => {
  response.json({ greeting: flags.get("greeting") ?? "Hello", cart: request.session.cart ?? [] });
});

app.post("/cart/:item", (request, response) => {
  request.session.cart = [...(request.session.cart ?? []), request.params.item];
  response.json({ cart: request.session.cart });
});

// Five orders an hour from one address, whichever instances it reaches.
const orderLimit = rateLimit({ windowMs: 3_600_000, limit: 5, store: rateLimitStore(client) });

app.post("/orders", orderLimit, async (request, response) => {
  const order = { number: await client.increment("orders"), items: request.session.cart ?? [] };
  delete request.session.cart;
  response.json(order);
});

// Listening last tells a load balancer that the instance is ready.
const server = app.listen(Number(PORT), (error) => {
  if (error) throw error;
  console.log(`listening on port ${PORT}`);
});

async function shutDown() {
  setTimeout(() => server.closeAllConnections(), 5000).unref(); // A busy keep-alive connection never closes.
  await new Promise((resolve) => server.close(resolve));
  await report.stop();
  await balsa.close();
}
for (const signal of ["SIGINT", "SIGTERM"]) process.once(signal, () => void shutDown());
