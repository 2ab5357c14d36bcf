/**
 * @module
 * A damage, and the scene that it is inflicted on: nodes under load, one of which it hits first.
 */

import { sleep } from "../../src/base/async/timer.ts";
import type { FairPicker, Random } from "../stage/random.ts";
import { eventually, leaderOf, type Stage } from "../stage/stage.ts";
import type { Ability } from "./abilities.ts";
import type { SupervisedNode } from "./supervised-node.ts";

const votesMsMax = 90_000;

export class Scene {
  readonly stage: Stage;
  readonly nodes: readonly SupervisedNode[];
  /** The target of this damage. */
  readonly node: SupervisedNode;
  readonly random: Random;
  readonly picker: FairPicker;

  constructor({ stage, nodes, node, random, picker }: Omit<Scene, "leader" | "keepFor" | "awaitVote" | "others">) {
    this.stage = stage;
    this.nodes = nodes;
    this.node = node;
    this.random = random;
    this.picker = picker;
  }

  get others(): readonly SupervisedNode[] {
    return this.nodes.filter((other) => other !== this.node);
  }

  async leader(): Promise<SupervisedNode> {
    const leader = await leaderOf(this.nodes.map(({ staged }) => staged));
    return this.nodes.find(({ staged }) => staged === leader) ?? this.node;
  }

  /** Lets the nodes run for this time. Restarts any that exits, as a service manager would. */
  async keepFor(milliseconds: number, nodes: readonly SupervisedNode[] = [this.node]): Promise<void> {
    for (const endAt = performance.now() + milliseconds; performance.now() < endAt; await sleep(100)) {
      for (const node of nodes) if (!node.isRunning) node.start();
    }
  }

  /** Waits until one of `observers`, which must be running, lists the node as a healthy voter. */
  async awaitVote(node: SupervisedNode, observers: readonly SupervisedNode[] = this.nodes): Promise<void> {
    const others = observers.filter((other) => other !== node);
    if (!(await eventually(votesMsMax, () => node.votes(others))))
      throw new Error(`${node.id} has no vote after ${votesMsMax / 1_000} s`);
  }
}

/** The result of a damage, once every node is running or starting again. */
export interface Inflicted {
  /** A description, such as the file or the timing. */
  readonly what: string;
  readonly hit: readonly SupervisedNode[];
  /** The kind of file that was damaged, or whose calls failed. */
  readonly fileKind?: string | undefined;
  /** The operator's repair if the node cannot recover by itself. Default: replace the member. */
  readonly repair?: () => void;
  /** The log line with which a running node asks for that repair. */
  readonly repairTrigger?: RegExp;
}

export interface Damage {
  /** Its row in the report. */
  readonly name: string;
  readonly target: "nothing" | "files" | "state" | "space" | "directory" | "disk" | "machine" | "healing";
  readonly needs: readonly Ability[];
  /** No running node can detect the loss, so lost writes are counted separately. */
  readonly isUndetectable?: true;
  readonly inflict: (scene: Scene) => Promise<Inflicted>;
}
