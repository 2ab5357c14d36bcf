/**
 * @module
 * Programs that tests drive from outside, with requests, signals or calls. The last two are only compiled.
 */

import { example } from "../../support/docs/examples.ts";

export const readme: string = example("README.md");

export const auto: string = example("docs/guides/auto.md", "Automatic clusters");

export const stateless: string = `
  ${example("docs/guides/auto.md", "Fewer than three instances")}
  const balsa = { client };`;

/** Its request and its job write only after SIGTERM. */
export const shutDown: string = `
  import { once } from "node:events";
  import { createServer } from "node:http";
  import { auto } from "balsa";

  const balsa = await auto({ name: "shop" });
  const signalled = once(process, "SIGTERM");
  const queue = balsa.client.queue<string>("jobs");
  await queue.add("job");
  const worker = queue.work((name) => writeAfterSignal(name));
  const server = createServer((_, response) => void writeAfterSignal("request").then(() => response.end()));
  server.listen(0, "127.0.0.1", () => console.log(JSON.stringify(server.address())));

  async function writeAfterSignal(name: string): Promise<void> {
    console.log(name, "started");
    await signalled;
    await balsa.client.put(name, "done");
    console.log(name, "stored");
  }

  ${example("docs/guides/auto.md", "Stop the app")}`;

export const claimName: string = example("docs/reference/client.md", "Errors and retries");

export const fastify: string = example("docs/guides/frameworks.md", "Fastify");

/** Fastify's logger is pino. */
export const pino: string = `
  import { auto } from "balsa";
  import Fastify from "fastify";

  const logger = Fastify({ logger: true }).log;
  ${example("docs/operate/operation.md", "Logs")}
  await balsa.close();`;

export const s3: string = example("docs/operate/backup.md", "Backups in S3");

export const nestCache: string = `
  // @ts-expect-error The project does not install the package that the first line imports.
  ${example("docs/guides/frameworks.md", "NestJS", 1)}`;
