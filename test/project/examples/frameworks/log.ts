/**
 * @module
 * The example of docs/operate/operation.md, word for word: a test compares them. Fastify's logger is pino.
 */

import { auto } from "balsa";
import Fastify from "fastify";

const logger = Fastify({ logger: true }).log;

const balsa = await auto({ name: "shop", log: ({ level, message, fields }) => logger[level](fields, message) });

await balsa.close();
