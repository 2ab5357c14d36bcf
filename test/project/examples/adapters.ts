/**
 * @module
 * The examples of the adapters in docs/guides/frameworks.md, channels.md and tracing.md, word for word: a test
 * compares and runs them.
 */
/* oxlint-disable no-console */

import { createServer } from "node:http";
import { BalsaClient } from "balsa/client";
import express from "express";

const client = new BalsaClient({ endpoints: ["127.0.0.1:8091", "127.0.0.1:8092", "127.0.0.1:8093"] });
const app = express();
let showOrder = (_id: number): void => undefined;
const shown = new Promise<number>((resolve) => (showOrder = resolve));
const secret = "of this example";
const authOptions = { baseURL: "http://localhost", secret, telemetry: { enabled: false }, logger: { disabled: true } };

import { sessionStore } from "balsa/express-session";
import session from "express-session";

app.use(session({ store: sessionStore(client), secret, resave: false, saveUninitialized: false }));

import { secondaryStorage } from "balsa/better-auth";
import { betterAuth } from "better-auth";

const auth = betterAuth({
  ...authOptions,
  secondaryStorage: secondaryStorage(client),
  session: { storeSessionInDatabase: true },
});
await auth.api.getSession({ headers: new Headers() });

import { rateLimitStore } from "balsa/express-rate-limit";
import { rateLimit } from "express-rate-limit";

app.use("/login", rateLimit({ windowMs: 60_000, limit: 5, store: rateLimitStore(client, { prefix: "logins/" }) }));
app.use("/api", rateLimit({ windowMs: 60_000, limit: 600, store: rateLimitStore(client, { syncEvery: "100ms" }) }));

import { RateLimiterBalsa } from "balsa/rate-limiter-flexible";

const logins = new RateLimiterBalsa({ storeClient: client, keyPrefix: "logins", points: 5, duration: 60 });
await logins.consume("ann"); // Above the limit, it rejects with a RateLimiterRes.

import { keyvStore } from "balsa/keyv";
import { Keyv } from "keyv";

const codes = new Keyv({ store: keyvStore(client), namespace: "codes" });
await codes.set("ann", "4711", 60_000);

import { OpenFeature } from "@openfeature/server-sdk";
import { flagProvider } from "balsa/openfeature";

await OpenFeature.setProviderAndWait(flagProvider(client));
const isOn = await OpenFeature.getClient().getBooleanValue("new-checkout", false);

import { runCoordinator } from "balsa/node-cron";
import cron from "node-cron";

cron.setRunCoordinator(runCoordinator(client));
const task = cron.schedule("0 6 * * *", () => client.increment("days"), { name: "count", distributed: true });

const orders = client.channel<{ id: number }>("orders");
const subscription = await orders.subscribe(({ id }) => showOrder(id));
await orders.publish({ id: 7 });

import { createAdapter } from "balsa/socket.io";
import { Server } from "socket.io";

const io = new Server({ adapter: createAdapter(client, { durable: false }) });
io.to("admins").emit("order", { id: 7 }); // Reaches the clients of all instances.

import { instrument } from "balsa/opentelemetry";

const endTracing = instrument(client);

endTracing();
await io.listen(createServer()).close();
await shown;
await subscription.stop();
await task.destroy();
console.log(await codes.get("ann"), isOn);
await OpenFeature.close();
client.close();
