/**
 * @module
 * Worlds on a cluster in memory. Each app has a real HTTP server, behind which a function stands in for the Workflow
 * SDK's runtime.
 */

import { once } from "node:events";
import { createServer, type RequestListener, type Server } from "node:http";
import type { AddressInfo } from "node:net";
import { text } from "node:stream/consumers";
import type { CreateEventParams, EventResult, QueueOptions, QueuePayload } from "@workflow/world";
import { expect } from "chai";
import { afterEach, beforeEach } from "mocha";
import { textOf } from "../../../src/base/bytes.ts";
import { messageOf } from "../../../src/base/errors/caught.ts";
import type { BalsaClient } from "../../../src/client/index.ts";
import { type BalsaWorld, createWorld, type WorldOptions } from "../../../src/workflow/index.ts";
import type { EventRequest } from "../../../src/workflow/log/create-events.ts";
import { type QueueStage, queueStage } from "../client/queue-stage.ts";
import { failureOf, until } from "../until.ts";

export const queuePrefix = "__wkf_workflow_";

export interface Delivery {
  readonly payload: Readonly<Record<string, unknown>>;
  readonly attempt: number;
  readonly deliveryCount?: number | undefined;
  readonly messageId: string;
}

export type Runtime = (delivery: Delivery, world: BalsaWorld) => unknown;

export interface Listener {
  readonly server: Server;
  readonly url: string;
  /** Receives the server's requests. */
  respond: RequestListener;
}

export interface App {
  readonly world: BalsaWorld;
  readonly client: BalsaClient;
  readonly listener: Listener;
  readonly deliveries: readonly Delivery[];
}

export interface WorkflowStage extends QueueStage {
  /** It does not work on runs. */
  world: BalsaWorld;
  /** The messages of what the apps passed to `onError`. */
  reports: string[];
  /** A server that responds 404, until the test ends. */
  listen(host?: string): Promise<Listener>;
  /** Resolves once the app's worker takes messages. */
  app(runtime?: Runtime, options?: WorldOptions): Promise<App>;
  /** Polls, and moves the cluster's clock by `step` each time. */
  reach(what: string, condition: () => boolean | Promise<boolean>, step?: number): Promise<void>;
  /** Resolves once no message is waiting or running. */
  drained(step?: number): Promise<void>;
  /** The keys of the default World, without their prefix. */
  keys(): Promise<string[]>;
}

/** Returns a stage that is reset before each test of the current `describe`. */
export function workflowStage(): WorkflowStage {
  const servers: Server[] = [];
  const stage = queueStage() as WorkflowStage;
  const workers = (name = "default"): Promise<string[]> =>
    keysBelow(stage, `balsa/queue/workflow.${name}/index/worker/`);
  stage.listen = async (host = "127.0.0.1") => {
    const server = createServer((request, response) => listener.respond(request, response)).listen(0, host);
    servers.push(server);
    await once(server, "listening");
    const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
    const listener: Listener = { server, url, respond: (_, response) => response.writeHead(404).end() };
    return listener;
  };
  stage.app = async (runtime = () => undefined, options = {}) => {
    const [client, listener] = [stage.cluster.connect(), await stage.listen()];
    const onError = (error: unknown): number => stage.reports.push(messageOf(error));
    const world = createWorld({ client, url: listener.url, onError, ...options });
    const deliveries: Delivery[] = [];
    listener.respond = flowRoute(world, (delivery) => deliveries.push(delivery) && runtime(delivery, world));
    const before = await workers(options.name);
    await world.start();
    await stage.reach("the worker starts", async () =>
      (await workers(options.name)).some((key) => !before.includes(key)),
    );
    return { world, client, listener, deliveries };
  };
  stage.reach = async (what, condition, step = 0) => {
    await until(what, async () => ((await condition()) ? true : await stage.cluster.advance(step)));
  };
  stage.drained = (step) => {
    const queue = stage.cluster.client.queue("workflow.default");
    const isEmpty = async (): Promise<boolean> => Object.values(await queue.counts()).every((count) => count === 0);
    return stage.reach("the queue is empty", isEmpty, step);
  };
  stage.keys = () => keysBelow(stage, "balsa/workflow/default/");

  beforeEach(() => {
    stage.world = createWorld({ client: stage.cluster.client });
    stage.reports = [];
  });
  afterEach(() => {
    for (const server of servers.splice(0)) server.close().closeAllConnections();
  });
  return stage;
}

async function keysBelow({ cluster }: QueueStage, prefix: string): Promise<string[]> {
  return await Array.fromAsync(cluster.client.list({ prefix }), ({ key }) => textOf(key).slice(prefix.length));
}

/** What a framework makes of the SDK's flow route. */
export function flowRoute(world: BalsaWorld, runtime: Runtime): RequestListener {
  const route = world.createQueueHandler(queuePrefix, async (payload, about) => {
    return await runtime({ ...about, payload: payload as Delivery["payload"] }, world);
  });
  return (request, response) => {
    const respond = async (): Promise<void> => {
      const init = { method: "POST", headers: request.headers as Record<string, string>, body: await text(request) };
      const result = await route(new Request(`http://app${request.url}`, init));
      response.writeHead(result.status).end(await result.text());
    };
    respond().catch(() => response.destroy());
  };
}

export function send(world: BalsaWorld, payload: object, options?: QueueOptions): Promise<unknown> {
  return world.queue(`${queuePrefix}order`, payload as QueuePayload, options);
}

/** `event` is a type, and optionally a space and a correlation id. */
export function eventOf(event: string, eventData?: EventRequest["eventData"]): EventRequest {
  const [eventType = "", correlationId] = event.split(" ");
  return { eventType, correlationId, eventData, specVersion: 9 };
}

export function write(
  world: BalsaWorld,
  runId: string,
  event: string,
  eventData?: EventRequest["eventData"],
  params?: CreateEventParams,
): Promise<EventResult> {
  return world.events.create(runId, eventOf(event, eventData) as never, params);
}

/** Creates a run and starts it. */
export async function begin(world: BalsaWorld, runId: string, data: EventRequest["eventData"] = {}): Promise<void> {
  await write(world, runId, "run_created", { workflowName: "order", deploymentId: "balsa", ...data });
  await write(world, runId, "run_started");
}

/** The name of the error with which the call rejects. */
export async function rejectionOf(call: Promise<unknown>): Promise<string> {
  const error = await failureOf(call);
  return error instanceof Error ? error.name : expect.fail("the call has not rejected with an error");
}

/** A step that never ends. */
export function hang(): Promise<never> {
  return new Promise(() => undefined);
}
