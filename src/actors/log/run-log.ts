/**
 * @module
 * Runs the log actor on a disk: feeds raft's messages to its step function, and carries out the effects.
 */

import { randomInt } from "node:crypto";
import { LostDataError, StorageError } from "../../base/errors/balsa-error.ts";
import { messageOf } from "../../base/errors/caught.ts";
import { nextStart, type WitnessStorage } from "../../storage/directory/witness-file.ts";
import type { DurableLog } from "../../storage/log/durable-log.ts";
import type { LogOperation, LogRange } from "../../storage/log/log-storage.ts";
import type { LogToRaft, RaftToLog, RememberThis } from "../protocol/raft-log.ts";
import type { Edge } from "../runtime/channel.ts";
import type { ActorContext, RunningActor } from "../runtime/context.ts";
import { Pump } from "../runtime/mailbox.ts";
import { createLogActor, type LogActor, type LogEffects, type LogInput, logActorOptions, turn } from "./log-actor.ts";

const inputsPerTurnMax = 1024;

/** The pause between two sweeps, each of which deletes one file. It leaves the disk mostly free for writes. */
const sweepIntervalMs = 10;
const rememberAgainMs = 1_000;
/** A synced write that takes this long is logged: it is ten default ticks, in which no write is acknowledged. */
const slowSyncMs = 1_000;

/**
 * Converts a `StorageError` without a cause into a `LostDataError`. Such an error is a failed verification, not an I/O
 * failure.
 */
export async function orLostData<Result>(open: () => Promise<Result>): Promise<Result> {
  try {
    return await open();
  } catch (error) {
    if (error instanceof StorageError && error.cause === undefined) throw new LostDataError(error.message);
    throw error;
  }
}

/** Opens the log, reports its contents to raft, and serves it until stopped. */
export async function runLog<Config>(
  context: ActorContext<Config>,
  log: DurableLog,
  witness: WitnessStorage,
): Promise<RunningActor> {
  const runner = new LogRunner(context, log, witness, context.edge<RaftToLog, LogToRaft>("raft"));
  await runner.start();
  return { stop: () => runner.stop() };
}

type LogContext = Pick<ActorContext<unknown>, "counters" | "fail" | "supervisor">;

class LogRunner {
  readonly #context: LogContext;
  readonly #log: DurableLog;
  readonly #witness: WitnessStorage;
  readonly #edge: Edge<RaftToLog, LogToRaft>;
  readonly #pump: Pump<LogInput>;
  #actor: LogActor | null = null;
  /** The disk operations in flight. */
  readonly #running = new Set<Promise<void>>();
  #sweepTimer: NodeJS.Timeout | null = null;
  #rememberTimer: NodeJS.Timeout | null = null;
  #ended = false;
  #failure: { readonly cause: unknown } | null = null;

  constructor(context: LogContext, log: DurableLog, witness: WitnessStorage, edge: Edge<RaftToLog, LogToRaft>) {
    this.#context = context;
    this.#log = log;
    this.#witness = witness;
    this.#edge = edge;
    this.#pump = new Pump((inputs) => this.#step(inputs), { inputsPerTurnMax });
  }

  async start(): Promise<void> {
    const contents = await orLostData(() => this.#log.open());
    const witness = nextStart(await this.#witness.read(), randomInt(2 ** 47));
    // Store the new start first, so that no two processes of a directory report the same one.
    await this.#witness.write(witness);
    const { actor, effects } = createLogActor(contents, logActorOptions, witness);
    this.#actor = actor;
    this.#context.board.set("logBytes", actor.reportedBytes);
    this.#context.board.set("logRecords", this.#log.records);
    this.#edge.onMessages((messages) => {
      for (const message of messages) this.#pump.push({ kind: "received", message }, "prompt");
    });
    this.#carryOut(effects);
  }

  /**
   * Waits for the disk operations in flight, then closes the log. Queued requests are dropped: they were never
   * acknowledged. Rethrows a disk failure.
   */
  async stop(): Promise<void> {
    this.#ended = true;
    this.#pump.stop();
    if (this.#sweepTimer !== null) clearTimeout(this.#sweepTimer);
    await Promise.all(this.#running);
    if (this.#rememberTimer !== null) clearTimeout(this.#rememberTimer);
    this.#edge.close();
    await this.#log.close();
    if (this.#failure !== null) throw this.#failure.cause;
  }

  #step(inputs: readonly LogInput[]): void {
    if (this.#actor === null || this.#ended) return;
    try {
      this.#carryOut(turn(this.#actor, inputs));
    } catch (cause) {
      this.#fail(cause);
    }
  }

  #carryOut({ reads, write, replies, sweep, remember, failure }: LogEffects): void {
    if (failure !== null) {
      this.#ended = true;
      this.#pump.stop();
      this.#context.fail(failure.cause);
      return;
    }
    this.#edge.send(replies);
    for (const range of reads) this.#run(() => this.#read(range));
    if (write !== null) this.#run(() => this.#write(write));
    if (remember !== null) this.#remember(remember);
    if (sweep) this.#scheduleSweep();
  }

  async #read(range: LogRange): Promise<LogInput> {
    return { kind: "entriesRead", from: range.from, entries: await this.#log.read(range) };
  }

  async #write(operations: readonly LogOperation[]): Promise<LogInput> {
    const { board, supervisor } = this.#context;
    const begunAt = performance.now();
    const { bytes } = await this.#log.write(operations);
    const tookMs = performance.now() - begunAt;
    board.record("logSync", tookMs * 1000);
    if (tookMs >= slowSyncMs)
      supervisor.log("warn", `the disk is slow: a synced write of the log took ${Math.round(tookMs)} ms`);
    board.add("logSyncs", 1);
    board.add("logEntries", countEntries(operations));
    board.set("logBytes", bytes);
    board.set("logRecords", this.#log.records);
    return { kind: "written", bytes };
  }

  /** A failure, such as a full disk, does not stop the node: peer records may be slightly out of date. */
  #remember(message: RememberThis): void {
    this.#track(
      this.#witness.write(message.record).then(
        () => this.#pump.push({ kind: "remembered", id: message.id }),
        (cause: unknown) => {
          this.#context.supervisor.log("warn", `${messageOf(cause)}: the write is retried`);
          const again = (): void => this.#pump.push({ kind: "notRemembered", message });
          this.#rememberTimer = setTimeout(again, rememberAgainMs);
        },
      ),
    );
  }

  #scheduleSweep(): void {
    this.#sweepTimer = setTimeout(() => {
      this.#sweepTimer = null;
      this.#run(async () => ({ kind: "swept", more: await this.#log.sweep() }));
    }, sweepIntervalMs);
  }

  /** Starts the work synchronously. Its result gets an immediate step, because raft is waiting for it. */
  #run(work: () => Promise<LogInput>): void {
    const { board } = this.#context;
    board.add("logTasksStarted", 1);
    this.#track(
      work().then(
        (input) => {
          board.add("logTasksDone", 1);
          this.#pump.finish(input);
        },
        (cause: unknown) => this.#fail(cause),
      ),
    );
  }

  #track(running: Promise<void>): void {
    this.#running.add(running);
    void running.finally(() => this.#running.delete(running));
  }

  /** Bypasses the mailbox, so that no queued input causes a reply after the failure. */
  #fail(cause: unknown): void {
    this.#failure ??= { cause };
    if (this.#ended || this.#actor === null) return;
    this.#carryOut(turn(this.#actor, [{ kind: "failed", cause }]));
  }
}

function countEntries(operations: readonly LogOperation[]): number {
  let count = 0;
  for (const operation of operations) if (operation.kind === "append") count += operation.entries.length;
  return count;
}
