/**
 * @module
 * Assembles a World, the SDK's name for a backend, from its log, its streams and its queue.
 */

import type { CreateEventParams, World } from "@workflow/world";
import { formatValue } from "../base/errors/format-value.ts";
import type { BalsaClient } from "../client/balsa-client.ts";
import { internalsOf } from "../client/internals.ts";
import type { Queue } from "../client/recipes/queue/queue-types.ts";
import type { Task } from "../client/tasks/task.ts";
import type { BalsaWorld } from "./balsa-world.ts";
import { digestOf } from "./keys.ts";
import { createBatch, createEvent, type EventRequest } from "./log/create-events.ts";
import { specVersion } from "./log/records.ts";
import { LogWriter } from "./log/writer.ts";
import type { WorldSettings } from "./options.ts";
import { type Message, type Payload, send } from "./queue/message.ts";
import { checkEvent, FlowRoute } from "./queue/route.ts";
import { AppServer } from "./queue/server.ts";
import { DeliveryWorker } from "./queue/worker.ts";
import { getEvent, listCorrelated, listEvents } from "./reads/events.ts";
import { getHook, listHooks } from "./reads/hooks.ts";
import { awaitEnd, getRun, listRuns } from "./reads/runs.ts";
import { getStep, listSteps } from "./reads/steps.ts";
import { sweep } from "./retention.ts";
import { Store } from "./store.ts";
import { Streams } from "./streams.ts";

/** Under this key, a World has its flow route. A reload may load this module again, so the key is a global one. */
export const routeKey: unique symbol = Symbol.for("balsa/workflow//route");

export type OwnWorld = BalsaWorld & { readonly [routeKey]: FlowRoute };

export function assembleWorld(connect: () => Promise<BalsaClient>, settings: WorldSettings): OwnWorld {
  const store = new Store(settings.keys, connect);
  const route = new FlowRoute(store);
  let queue: Queue<Message> | undefined;
  const openQueue = async (): Promise<Queue<Message>> => {
    const client = await connect();
    queue ??= client.queue<Message>(`workflow.${settings.name}`);
    return queue;
  };
  let tasks: readonly Task[] | undefined;
  return {
    [routeKey]: route,
    specVersion,
    capabilities: { inBandFence: true, maxConcurrency: true, batchOutcomeBarrier: true },
    // The SDK's own check knows a key of one process. The route checks a secret that all instances share.
    queueAuthMode: "skip",
    getDeploymentId: () => Promise.resolve("balsa"),
    queue: (queueName, payload, options) => send(store, openQueue, { queueName, payload: payload as Payload }, options),
    createQueueHandler: (prefix, handler) => (request) => route.respond(request, prefix, handler),
    ...storageOf(store),
    streams: streamsOf(new Streams(store)),
    async start() {
      const [client, queue] = [await connect(), await openQueue()];
      const { runtime, link } = internalsOf(client);
      const label = `workflow(${formatValue(settings.name)})`;
      tasks ??= [
        runtime.start(label, settings.work, (task) => {
          const server = new AppServer(route, settings.url, task);
          return new DeliveryWorker({ queue, server, task, clock: link.clusterClock }).run(settings.work);
        }),
        runtime.start(`${label}.keep`, settings.work, (task) => sweep(store.until(task.signal), settings.keepMs, task)),
      ];
    },
    async close() {
      // Also keeps a `start` that still waits for the client from starting them.
      tasks ??= [];
      await Promise.all(tasks.map((task) => task.stop()));
    },
  };
}

/** The casts choose among the SDK's overloads, which differ only in whether they have payloads. */
function storageOf(store: Store): Pick<World, "runs" | "steps" | "events" | "hooks"> {
  const { keys } = store;
  const writer = new LogWriter(store);
  type Params = { readonly resolveData?: string } | undefined;
  return {
    runs: {
      get: (runId: string, params: Params) => getRun(store, runId, params?.resolveData),
      waitForTerminalStatus: awaitEnd.bind(undefined, store),
      list: listRuns.bind(undefined, store),
    } as World["runs"],
    steps: {
      get: (runId: string, stepId: string, params: Params) => getStep(store, runId, stepId, params?.resolveData),
      list: listSteps.bind(undefined, store),
    } as World["steps"],
    events: {
      create: async (runId: string | null, event: EventRequest, params?: CreateEventParams) => {
        checkEvent(runId, event);
        return await createEvent({ store, writer }, runId, event, params);
      },
      async createBatch(runId, requests, params) {
        for (const { event } of requests) checkEvent(runId, event);
        return await createBatch({ store, writer }, runId, requests, params);
      },
      get: (runId, eventId, params) => getEvent(store, runId, eventId, params?.resolveData),
      list: (params) => listEvents(store, writer, params),
      listByCorrelationId: (params) => listCorrelated(store, params),
    },
    hooks: {
      get: (hookId, params) => getHook(store, keys.hook(hookId), hookId, params?.resolveData),
      getByToken: (token, params) => getHook(store, keys.token(digestOf(token)), token, params?.resolveData),
      list: (params) => listHooks(store, params),
    },
  };
}

function streamsOf(streams: Streams): World["streams"] {
  return {
    write: (runId, name, chunk) => streams.write(runId, name, [chunk]),
    writeMulti: (runId, name, chunks) => streams.write(runId, name, chunks),
    close: (runId, name) => streams.close(runId, name),
    get: (runId, name, startIndex) => streams.open(runId, name, startIndex),
    getChunks: (runId, name, options) => streams.page(runId, name, options),
    getInfo: (runId, name) => streams.info(runId, name),
    list: (runId) => streams.names(runId),
  };
}
