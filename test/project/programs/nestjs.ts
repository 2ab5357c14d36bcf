/**
 * @module
 * The examples for NestJS, in programs that assert their own results. They need a compiler for their decorators.
 */

import { example } from "../../support/docs/examples.ts";

export const appModule: string = `
  import assert from "node:assert/strict";
  import { NestFactory } from "@nestjs/core";
  import { SchedulerRegistry } from "@nestjs/schedule";
  import { ThrottlerStorage } from "@nestjs/throttler";
  import { CronTime } from "cron";

  ${example("docs/guides/frameworks.md", "NestJS", 0)}

  const app = await NestFactory.createApplicationContext(AppModule, { logger: ["error"] });
  const client = app.get(BalsaClient);
  const reports = client.watch({ prefix: "reports" });
  await reports.started;
  app.get(SchedulerRegistry).getCronJob("report").setTime(new CronTime("* * * * * *"));
  await reports.next();
  assert.ok(await client.get("cron/report"), "the tick was claimed");
  await app.get<ThrottlerStorage>(ThrottlerStorage).increment("ann", 60_000, 100, 60_000, "default");
  assert.ok(await client.get("throttler/ann"), "the hit was stored");
  await app.close();`;

export const processor: string = `
  import "reflect-metadata";
  import assert from "node:assert/strict";
  import { Test } from "@nestjs/testing";
  import { BalsaModule } from "balsa/nestjs";
  import { memoryCluster } from "balsa/testing";

  ${example("docs/guides/from-redis.md", "A NestJS processor")}

  type Mail = { to: string };
  const sent: string[] = [];
  const send = ({ to }: Mail) => sent.push(to);

  const cluster = await memoryCluster();
  const imports = [BalsaModule.forRoot({ client: cluster.connect() })];
  const app = await Test.createTestingModule({ imports, providers: [MailProcessor] }).compile();
  await app.init();
  await cluster.client.queue("mails").add({ to: "ada" });
  await cluster.advance("1s");
  await app.close();
  await cluster.client.queue("mails").add({ to: "bob" });
  await cluster.advance("1s");
  assert.deepEqual(sent, ["ada"]);
  await cluster.close();`;
