/**
 * @module
 * The Fastify app of docs/guides/frameworks.md, word for word: a test compares them.
 */

// oxlint-disable no-console -- The example prints its address.

import cookie from "@fastify/cookie";
import rateLimit from "@fastify/rate-limit";
import session from "@fastify/session";
import { auto } from "balsa";
import { rateLimitStore, sessionStore } from "balsa/fastify";
import Fastify from "fastify";

const { PORT = "3000", SESSION_SECRET = "" } = process.env; // The secret needs 32 characters.
const balsa = await auto({ name: "shop" });
const { client } = balsa;

const app = Fastify();
app.addHook("onClose", () => balsa.close());
await app.register(cookie);
await app.register(session, { store: sessionStore(client), secret: SESSION_SECRET, cookie: { secure: "auto" } });
await app.register(rateLimit, { store: rateLimitStore(client, { timeoutMs: 1000 }), max: 100, timeWindow: "1m" });
app.get("/", () => client.increment("visits"));

for (const signal of ["SIGINT", "SIGTERM"]) process.once(signal, () => void app.close());
console.log(await app.listen({ port: Number(PORT) }));
