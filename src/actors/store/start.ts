/**
 * @module
 * Starts the store actor on its thread: connects its step function to the channels, the shared counters and the disk.
 */

import type { AppliedBatch } from "../../kv/machine/machine.ts";
import { historyAgeMax, historyRevisionsMin } from "../../kv/machine/trim.ts";
import { itemsPerStep } from "../../kv/rows/steps.ts";
import { IncomingSnapshot } from "../../storage/snapshot/incoming-snapshot.ts";
import { PoolJobs } from "../../storage/snapshot/jobs.ts";
import { SnapshotDirectory } from "../../storage/snapshot/snapshot-directory.ts";
import { newestOwnSnapshot } from "../../storage/state/ownership.ts";
import { redoBytesMax } from "../../storage/state/redo-file.ts";
import { StateGenerations } from "../../storage/state-generations.ts";
import type { StoreConfig } from "../protocol/config.ts";
import type { RaftToStore, StoreToRaft } from "../protocol/raft-store.ts";
import type { IngressToStore, StoreToIngress } from "../protocol/store-ingress.ts";
import type { Edge } from "../runtime/channel.ts";
import { monotonicMs } from "../runtime/clock.ts";
import type { ActorContext, RunningActor, StartActor } from "../runtime/context.ts";
import { Pump } from "../runtime/mailbox.ts";
import { carryOut, type StoreHands } from "./carry-out.ts";
import { StoreDisk } from "./disk.ts";
import type { StoreInput, StoreTask } from "./input.ts";
import { SpaceWatch } from "./space-watch.ts";
import { createStore, type StoreState } from "./state.ts";
import { turn } from "./step.ts";
import { showCompacting, showWriting } from "./write-signs.ts";

const batchEntriesMax = 512;
const dueRowsMax = 4096;
const inputsPerTurnMax = 256;

export const startStore: StartActor<StoreConfig> = async (context) => {
  const { config } = context;
  const jobs = new PoolJobs(config.jobEntry);
  const snapshots = await SnapshotDirectory.open(config.snapshotDirectory);
  const generations = new StateGenerations(
    { directory: config.stateDirectory, owner: config.identity },
    snapshots,
    context.supervisor,
    jobs,
  );
  const opened = await generations.open();
  for (const warning of opened.warnings) context.supervisor.log("warn", warning, { node: config.identity.nodeId });
  const incoming = new IncomingSnapshot(snapshots, jobs);
  const space = new SpaceWatch([config.stateDirectory, config.snapshotDirectory, config.logDirectory], context);
  const disk = new StoreDisk(
    {
      owner: config.identity,
      generations,
      snapshots,
      incoming,
      jobs,
      isSpaceShort: () => space.room !== "ample",
      hasRoom: () => space.hasRoom(),
      fail: (cause) => context.fail(cause),
      log: (level, message, fields) => context.supervisor.log(level, message, fields),
    },
    opened,
  );
  const limits = {
    bytesMax: config.historyBytesMax,
    ageMax: historyAgeMax,
    revisionsMin: historyRevisionsMin,
  };
  const newest = await newestOwnSnapshot(snapshots, config.identity);
  const options = { origin: config.origin, limits, batchEntriesMax, itemsPerStep, dueRowsMax, redoBytesMax };
  return new RunningStore(context, { disk, space }, createStore(options, disk.current(), newest?.index ?? 0));
};

class RunningStore implements RunningActor {
  readonly #context: ActorContext<StoreConfig>;
  readonly #disk: StoreDisk;
  readonly #space: SpaceWatch;
  readonly #state: StoreState;
  readonly #raft: Edge<RaftToStore, StoreToRaft>;
  readonly #ingress: Edge<IngressToStore, StoreToIngress>;
  readonly #pump: Pump<StoreInput>;
  readonly #hands: StoreHands;
  #turnBeganMs = 0;
  #writing: Promise<void> = Promise.resolve();
  #stopping = false;

  constructor(
    context: ActorContext<StoreConfig>,
    { disk, space }: { readonly disk: StoreDisk; readonly space: SpaceWatch },
    state: StoreState,
  ) {
    this.#context = context;
    this.#disk = disk;
    this.#space = space;
    this.#state = state;
    this.#raft = context.edge("raft");
    this.#ingress = context.edge("ingress");
    this.#pump = new Pump((inputs) => this.#turn(inputs), { inputsPerTurnMax });
    this.#hands = {
      board: context.board,
      nowMs: monotonicMs,
      saveRedo: (batch) => disk.saveRedo(batch),
      write: (batch) => {
        this.#writing = this.#write(batch);
      },
      toRaft: (messages) => this.#raft.send(messages),
      toIngress: (messages) => this.#ingress.send(messages),
      begin: (task) => this.#begin(task),
    };
    this.#turn([]);
    this.#raft.onMessages((messages) => {
      for (const message of messages) this.#pump.push({ kind: "raft", message }, "prompt");
    });
    this.#ingress.onMessages((messages) => {
      for (const message of messages) this.#pump.push({ kind: "ingress", message });
    });
    space.start({ sizeOf: () => disk.size(), onRoom: (room) => this.#raft.send([{ kind: "roomChanged", room }]) });
  }

  async stop(): Promise<void> {
    this.#stopping = true;
    this.#pump.stop();
    this.#raft.close();
    this.#ingress.close();
    await this.#writing;
    await this.#space.close();
    await this.#disk.close();
  }

  #turn(inputs: readonly StoreInput[]): void {
    this.#turnBeganMs = performance.now();
    const effects = turn(this.#state, inputs);
    carryOut(effects, this.#hands);
    for (const warning of effects.warnings) this.#context.supervisor.log("warn", warning);
  }

  #begin(task: StoreTask): void {
    this.#disk.run(task).then(
      (input) => {
        if (input === null) return;
        this.#tell(input);
        this.#pump.push(input);
      },
      (cause: unknown) => this.#fail(cause),
    );
  }

  async #write(batch: AppliedBatch): Promise<void> {
    const turnBeganMs = this.#turnBeganMs;
    const stopSigns = showWriting(this.#context.board, batch.rows.length);
    const stopCompactionSigns = showCompacting(this.#context.board, this.#state.generation.path);
    try {
      await this.#disk.write(batch.rows);
      this.#space.onWritten(this.#disk.writtenBytes);
      this.#context.board.record("applyBatch", (performance.now() - turnBeganMs) * 1000);
      this.#pump.push({ kind: "written" }, "prompt");
    } catch (cause) {
      this.#fail(cause);
    } finally {
      stopSigns();
      stopCompactionSigns();
    }
  }

  /** Logs snapshots: they are the store's heaviest work, and explain spikes in the metrics. */
  #tell(input: StoreInput): void {
    const { supervisor } = this.#context;
    if (input.kind === "snapshotMade" && input.snapshot !== null) {
      const { lastIncludedIndex, lastIncludedTerm } = input.snapshot;
      const { bytes } = input;
      supervisor.log("info", `a snapshot was made up to index ${lastIncludedIndex} of term ${lastIncludedTerm}`, {
        bytes,
      });
    } else if (input.kind === "built") {
      const { appliedIndex, appliedTerm } = input.generation.meta;
      supervisor.log("info", `the leader's snapshot up to index ${appliedIndex} of term ${appliedTerm} is installed`);
    }
  }

  #fail(cause: unknown): void {
    if (!this.#stopping) this.#context.fail(cause);
  }
}
