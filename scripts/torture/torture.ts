/**
 * @module
 * Inflicts one damage after another on a cluster under load. After each, reads every acknowledged write on every node.
 */

import { sleep } from "../../src/base/async/timer.ts";
import { messageOf } from "../../src/base/errors/caught.ts";
import { Load } from "../stage/load/load.ts";
import type { LoadReport } from "../stage/load/load-protocol.ts";
import { verifyOn } from "../stage/load/verify.ts";
import { balsa } from "../stage/member-calls.ts";
import { FairPicker, Random } from "../stage/random.ts";
import { applies, type Stage, type StagedNode } from "../stage/stage.ts";
import type { Abilities } from "./abilities.ts";
import { removeAll } from "./copy-damages.ts";
import { stateKindsOf } from "./file-damages.ts";
import { MixedLoad } from "./mixed-load.ts";
import { MixedValues } from "./mixed-values.ts";
import { createSupervisedNodes } from "./placed-nodes.ts";
import { type Damage, type Inflicted, Scene } from "./scene.ts";
import type { SupervisedNode } from "./supervised-node.ts";

/** More than a leader keeps below a snapshot for followers that lag. */
const entriesFirst = 12_000;
const writers = 8;
const writePauseMs = 20;
const mixedSets = 2;
const loadMs = 500;
const recoveryMsMax = 90_000;
const restartPollMs = 500;
/** After this many starts without becoming ready, a node needs an operator's repair. */
const startsMax = 3;
const damagedSnapshot = /a snapshot that holds damage/;
const damagedState = /the state is damaged|do not add up to its state hash/;

export interface Outcome {
  readonly damage: Damage;
  /** A description of the damage, such as the file or the timing. */
  readonly what: string;
  readonly fileKind?: string | undefined;
  readonly node: string;
  /** The log lines of the damaged nodes during this round. */
  readonly lines: readonly string[];
  /** Time until all damaged nodes were voters again. */
  readonly votesMs: number;
  /** The last log line of a node that could not recover by itself; empty if all did. */
  readonly lastLogLine: string;
  readonly acknowledged: number;
  /** Lost writes on the node that lacks the most. */
  readonly lost: number;
  readonly example: string | null;
  /** Why the cluster did not recover; null if it did. */
  readonly failure: string | null;
}

/** What a run has exercised, so that its report shows a check that had nothing to check. */
export interface Coverage {
  /** The values of mixed sizes of each cluster. */
  readonly values: readonly Pick<MixedValues, "liveBytes" | "overwrittenBytes" | "checked">[];
  /** The kinds of files that a state had before any round. */
  readonly stateKinds: readonly string[];
}

export interface TortureOptions {
  readonly nodeCount: number;
  readonly seed: number;
  readonly abilities: Abilities;
  /** The damages that this machine can inflict. */
  readonly damages: readonly Damage[];
}

type Repair = Pick<Inflicted, "repair" | "repairTrigger">;

export class Torture {
  readonly #stage: Stage;
  readonly #options: TortureOptions;
  /** Used only to order the damages, so that the order does not depend on their outcomes. */
  readonly #order: Random;
  readonly #picker = new FairPicker();
  readonly #values: MixedValues[] = [];
  readonly #stateKinds = new Set<string>();
  #nodes: readonly SupervisedNode[] = [];
  #clusters = 0;
  #round = 0;
  /** The load reports of the current cluster, which are verified again at the end. */
  #reports: LoadReport[] = [];

  constructor(stage: Stage, options: TortureOptions) {
    this.#stage = stage;
    this.#options = options;
    this.#order = new Random(options.seed);
    // Must run before the stage removes its directory.
    process.prependListener("exit", this.#unmount);
  }

  get coverage(): Coverage {
    return { values: this.#values, stateKinds: [...this.#stateKinds].sort() };
  }

  /** Inflicts the damage that has run least often. If the cluster does not recover, the next call starts a new one. */
  async next(): Promise<Outcome> {
    if (this.#nodes.length === 0) await this.#startCluster();
    const { damages } = this.#options;
    const name = this.#picker.next(
      damages.map((damage) => damage.name),
      this.#order,
    );
    const damage = damages.find((one) => one.name === name);
    if (damage === undefined) throw new RangeError("nothing to do");
    const outcome = await this.#inflict(damage);
    if (outcome.failure !== null) await this.#stopCluster();
    return outcome;
  }

  /** Reads all writes that this cluster has acknowledged once more. Returns how many are wrong. */
  async lostInTheEnd(): Promise<number> {
    const [first] = this.#nodes;
    if (first === undefined) return 0;
    let lost = 0;
    for (const report of this.#reports) {
      const results = await this.#withRestarts(() => verifyOn([first.staged], report));
      for (const { wrong, example } of results) {
        lost += wrong;
        if (wrong > 0) first.staged.log(`FAULT: ${wrong} writes are lost, such as ${example}`);
      }
    }
    return lost;
  }

  async close(): Promise<void> {
    await this.#stopCluster();
    process.off("exit", this.#unmount);
  }

  readonly #unmount = (): void => {
    for (const { disk } of this.#nodes) disk?.close();
  };

  async #startCluster(): Promise<void> {
    const { nodeCount: count, abilities } = this.#options;
    this.#nodes = await createSupervisedNodes(this.#stage, abilities, { count, name: `${++this.#clusters}` });
    this.#stage.log(`starting ${this.#nodes.length} nodes`);
    for (const node of this.#nodes) node.start();
    await this.#awaitRecovery(this.#nodes, {});
    await this.#fill();
  }

  async #fill(): Promise<void> {
    const [first] = this.#nodes;
    const load = new Load(this.#staged, { prefix: "first", writers: 64 });
    if (first !== undefined) await applies(first.staged, entriesFirst + 1, 60_000);
    this.#reports = [await load.stop()];
    const values = new MixedValues("mixed/", mixedSets);
    this.#values.push(values);
    const mixed = new MixedLoad(values, this.#nodes);
    await mixed.writeAll().finally(() => mixed.close());
  }

  async #inflict(damage: Damage): Promise<Outcome> {
    const [stage, picker, nodes] = [this.#stage, this.#picker, this.#nodes];
    const round = ++this.#round;
    const random = new Random(this.#options.seed + round);
    const node = nodes[(round - 1) % nodes.length] as SupervisedNode;
    const before = nodes.map(({ lines }) => lines.length);
    const linesOf = (hit: readonly SupervisedNode[]): readonly string[] =>
      nodes.flatMap(({ lines }, at) => (hit.includes(nodes[at] as SupervisedNode) ? lines.slice(before[at]) : []));
    stage.log(`${round}: ${node.id}: ${damage.name}`);
    const load = new Load(this.#staged, { prefix: `round${round}`, writers, writePauseMs });
    const basis = { damage, node: node.id, acknowledged: 0, lost: 0, example: null, votesMs: Number.POSITIVE_INFINITY };
    for (const kind of stateKindsOf(node.staged.data)) this.#stateKinds.add(kind);
    const values = this.#values.at(-1) as MixedValues;
    const { revision } = values;
    const mixed = new MixedLoad(values, nodes);
    let done: Inflicted | undefined;
    const inflictAndRecover = async () => {
      await sleep(loadMs);
      done = await damage.inflict(new Scene({ stage, nodes, node, random, picker }));
      stage.log(`${round}: ${done.what}`);
      const startedAt = performance.now();
      const lastLogLine = await this.#awaitRecovery(done.hit, done);
      return { ...done, lastLogLine, votesMs: performance.now() - startedAt };
    };
    try {
      // Values that an undetectable rollback loses would be reported in every later round.
      const work = damage.isUndetectable === true ? inflictAndRecover : () => mixed.whileWriting(inflictAndRecover);
      const { hit, what, fileKind, lastLogLine, votesMs } = await mixed.whileReading(work);
      const report = await load.stop();
      await this.#withRestarts(async () => {
        await mixed.checkAll();
        await mixed.compact(revision);
      });
      const results = await this.#withRestarts(() => verifyOn(this.#staged, report));
      const falseAlarm =
        linesOf(nodes).find((line) => damagedSnapshot.test(line)) ??
        linesOf(nodes.filter((other) => !hit.includes(other))).find((line) => damagedState.test(line));
      if (falseAlarm !== undefined) throw new Error(`the damage has spread, or the alarm is false: ${falseAlarm}`);
      const [first, ...others] = results.sort((a, b) => b.wrong - a.wrong);
      const lost = first?.wrong ?? 0;
      if (lost === 0) this.#reports.push(report);
      const acknowledged = report.writer.length;
      const example =
        lost === 0 ? null : `${first?.example}; the others lack ${others.map(({ wrong }) => wrong).join(", ")}`;
      return {
        ...basis,
        what,
        fileKind,
        lines: linesOf(hit),
        votesMs,
        lastLogLine,
        acknowledged,
        lost,
        example,
        failure: null,
      };
    } catch (cause) {
      const lines = linesOf(nodes);
      return { ...basis, what: done?.what ?? "", lines, lastLogLine: "", failure: messageOf(cause) };
    } finally {
      mixed.close();
      await load.terminate();
    }
  }

  get #staged(): readonly StagedNode[] {
    return this.#nodes.map(({ staged }) => staged);
  }

  /** Runs `work`, and restarts any node that exits meanwhile. */
  async #withRestarts<T>(work: () => Promise<T>): Promise<T> {
    const restartTimer = setInterval(() => {
      for (const node of this.#nodes) if (!node.isRunning) node.start();
    }, restartPollMs);
    try {
      return await work();
    } finally {
      clearInterval(restartTimer);
    }
  }

  /** Resolves when all of `hit` are voters, with the last log line of one that needed a repair; empty if none did. */
  async #awaitRecovery(hit: readonly SupervisedNode[], help: Repair): Promise<string> {
    const lastLogLine = await Promise.all(hit.map((node) => this.#awaitNodeRecovery(node, help)));
    return lastLogLine.find((words) => words !== "") ?? "";
  }

  async #awaitNodeRecovery(node: SupervisedNode, { repair, repairTrigger }: Repair): Promise<string> {
    let starts = 1;
    let lastLogLine = "";
    const before = node.lines.length;
    const others = this.#nodes.filter((other) => other !== node);
    for (const endAt = performance.now() + recoveryMsMax; performance.now() < endAt; await sleep(100)) {
      if (await node.votes(others)) return lastLogLine;
      const call = lastLogLine === "" ? node.lines.slice(before).find((line) => repairTrigger?.test(line)) : undefined;
      if (call !== undefined) {
        lastLogLine = call;
        await node.staged.kill();
        repair?.();
      } else if (node.isRunning) continue;
      if (!node.wasReady && starts++ >= startsMax) {
        lastLogLine = node.staged.process.lastLog;
        if (repair === undefined) await this.#replace(node, others);
        else repair();
        starts = 0;
      }
      node.start();
    }
    const last = node.lines.at(-1) ?? "";
    throw new Error(`${node.id} does not vote after ${recoveryMsMax / 1_000} s; it said last: ${last}`);
  }

  /** Replaces the member, which is what most unrecoverable errors advise. */
  async #replace(node: SupervisedNode, [contactNode]: readonly SupervisedNode[]): Promise<void> {
    removeAll(node.staged.data);
    if (contactNode !== undefined)
      await balsa(["member", "replace", node.id, "--yes", "--endpoints", contactNode.staged.url]);
  }

  async #stopCluster(): Promise<void> {
    for (const { staged } of this.#nodes) staged.process.signal("SIGKILL");
    await Promise.all(this.#nodes.map(({ staged }) => staged.process.ended));
    this.#unmount();
    this.#nodes = [];
    this.#reports = [];
  }
}
