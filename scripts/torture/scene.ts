/**
 * @module
 * A damage, and the scene that it is inflicted on: nodes under load, one of which it hits first.
 */

import { sleep } from "../../src/base/async/timer.ts";
import type { Random, Turns } from "../stage/random.ts";
import { leaderOf, type Stage, until } from "../stage/stage.ts";
import type { Ability } from "./abilities.ts";
import type { KeptNode } from "./kept-node.ts";

const votesMsMax = 90_000;

export class Scene {
  readonly stage: Stage;
  readonly nodes: readonly KeptNode[];
  /** Whose turn it is. */
  readonly node: KeptNode;
  readonly random: Random;
  readonly turns: Turns;

  constructor({ stage, nodes, node, random, turns }: Omit<Scene, "leader" | "keepFor" | "awaitVote" | "others">) {
    this.stage = stage;
    this.nodes = nodes;
    this.node = node;
    this.random = random;
    this.turns = turns;
  }

  get others(): readonly KeptNode[] {
    return this.nodes.filter((other) => other !== this.node);
  }

  async leader(): Promise<KeptNode> {
    const leader = await leaderOf(this.nodes.map(({ staged }) => staged));
    return this.nodes.find(({ staged }) => staged === leader) ?? this.node;
  }

  /** Lets them work for so long. One that ends is started again, as its service manager would. */
  async keepFor(milliseconds: number, nodes: readonly KeptNode[] = [this.node]): Promise<void> {
    for (const endAt = performance.now() + milliseconds; performance.now() < endAt; await sleep(100)) {
      for (const node of nodes) if (!node.isRunning) node.start();
    }
  }

  /** `heardBy`: who runs and may tell. */
  async awaitVote(node: KeptNode, heardBy: readonly KeptNode[] = this.nodes): Promise<void> {
    const others = heardBy.filter((other) => other !== node);
    const votes = await until(votesMsMax, async () => ((await node.votes(others)) ? true : undefined));
    if (votes === undefined) throw new Error(`${node.id} has no vote after ${votesMsMax / 1_000} s`);
  }
}

/** What was done, when every node runs again, or is being started. */
export interface Inflicted {
  /** In words: which file, which moment. */
  readonly what: string;
  readonly hit: readonly KeptNode[];
  /** What a person does when the node says that it cannot help itself; default: replace the member. */
  readonly repair?: () => void;
  /** What a node that goes on running says when a person is to do that. */
  readonly calledBy?: RegExp;
}

export interface Damage {
  /** Its row in the report. */
  readonly name: string;
  readonly target: "nothing" | "files" | "directory" | "disk" | "machine" | "healing";
  readonly needs: readonly Ability[];
  /** Nobody who runs knows that anything is missing: what is lost is counted apart. */
  readonly isUnnoticeable?: true;
  readonly inflict: (scene: Scene) => Promise<Inflicted>;
}
