/**
 * @module
 * A cluster in memory for the tests of the work queue. It records requests, and can lose or hold responses.
 */

import { afterEach, beforeEach } from "mocha";
import type { BalsaClient, DeadItem, Job, Queue, Task, WorkOptions } from "../../../src/client/index.ts";
import { TransportError } from "../../../src/client/transport/transport.ts";
import type { FreeSpace } from "../../../src/raft/types.ts";
import { type MemoryCluster, memoryCluster } from "../../../src/testing/index.ts";
import { MemoryActors } from "../../../src/testing/memory-actors.ts";
import { MemoryTransport } from "../../../src/testing/memory-transport.ts";

/** A call of `run`, which the test ends. */
export interface HeldRun {
  readonly value: unknown;
  readonly job: Job;
  readonly finish: () => void;
  readonly fail: (cause: unknown) => void;
}

export interface QueueStage {
  cluster: MemoryCluster;
  queue: Queue<unknown>;
  /** Each request as `METHOD path body`. */
  requests: string[];
  /** What the workers passed to `onError`. */
  errors: unknown[];
  /** Called after the node has executed a request. True loses the response. */
  losesResponse: (request: string) => boolean;
  /** Called before a request is sent. True loses the request, and the client cannot know that. */
  losesRequest: (request: string) => boolean;
  /** Holds the next response to a request that starts like this, until the returned function is called. */
  holdNextResponse(start: string): () => void;
  /** Sets the free space of the node's disk. */
  setFreeSpace(freeSpace: FreeSpace): void;
  work(run: (value: unknown, job: Job) => unknown, options?: WorkOptions, client?: BalsaClient): Task;
  /** Starts a worker whose runs last until the test ends them. */
  hold(options?: WorkOptions, client?: BalsaClient): { runs: HeldRun[]; task: Task };
  dead(): Promise<DeadItem<unknown>[]>;
  /** Lets all requests finish, without moving the clock. */
  settle(): Promise<void>;
}

/** Returns a stage that is reset before each test of the current `describe`. */
export function queueStage(): QueueStage {
  const send = Reflect.get(MemoryTransport.prototype, "request");
  let held: { readonly start: string; readonly released: Promise<void> } | undefined;
  const stage = {
    holdNextResponse: (start) => {
      let release = (): void => undefined;
      held = { start, released: new Promise((resolve) => (release = resolve)) };
      return release;
    },
    work: (run, options = {}, client = stage.cluster.client) =>
      client.queue("q").work(run, { onError: (cause) => stage.errors.push(cause), ...options }),
    hold: (options, client) => {
      const runs: HeldRun[] = [];
      const run = (value: unknown, job: Job) =>
        new Promise<void>((finish, fail) => runs.push({ value, job, finish, fail }));
      return { runs, task: stage.work(run, options, client) };
    },
    dead: async () => {
      return await Array.fromAsync(stage.queue.dead());
    },
    settle: () => stage.cluster.advance(0),
  } as QueueStage;

  beforeEach(async () => {
    const start = Reflect.get(MemoryActors.prototype, "start");
    MemoryActors.prototype.start = function () {
      MemoryActors.prototype.start = start;
      stage.setFreeSpace = (freeSpace) => {
        const short = freeSpace === "ample" ? [] : [{ id: "memory", freeSpace }];
        this.submit({ kind: "raft", messages: [{ kind: "spaceChanged", refusing: short.length > 0, short }] });
      };
      return start.call(this);
    };
    const cluster = await memoryCluster({ now: new Date("2030-01-01") });
    Object.assign(stage, { cluster, queue: cluster.client.queue("q"), requests: [], errors: [] });
    stage.losesResponse = () => false;
    stage.losesRequest = () => false;
    held = undefined;
    MemoryTransport.prototype.request = async function (request) {
      const text = `${request.method} ${request.path} ${new TextDecoder().decode(request.body?.subarray(0, 4_096))}`;
      stage.requests.push(text);
      if (stage.losesRequest(text)) throw new TransportError("the test lost the request", true);
      const response = await send.call(this, request);
      if (stage.losesResponse(text)) throw new TransportError("the test lost the response", true);
      if (held !== undefined && text.startsWith(held.start)) {
        const { released } = held;
        held = undefined;
        await released;
      }
      return response;
    };
  });
  afterEach(async () => {
    MemoryTransport.prototype.request = send;
    await stage.cluster.close();
  });
  return stage;
}
