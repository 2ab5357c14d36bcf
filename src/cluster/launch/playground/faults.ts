/**
 * @module
 * The playground's actions on node processes, and the state in which they leave each node.
 */

import { BalsaError } from "../../../base/errors/balsa-error.ts";
import type { PlaygroundAction, PlaygroundNode, ProcessState } from "../../../base/playground.ts";
import { NodeLinks } from "../../node-links.ts";
import { type Fleet, joinArgs, type NodePlan, stopMsMax } from "../fleet.ts";
import type { LauncherLog } from "../launcher-log.ts";
import { describeExit, type NodeProcess } from "../node-process.ts";

export type NodeProcessState = Omit<PlaygroundNode, "status">;

export class Faults {
  readonly #plans: readonly NodePlan[];
  readonly #fleet: Fleet;
  readonly #log: LauncherLog;
  readonly #partitioned = new Set<string>();
  /** The nodes that start again once their process has ended. */
  readonly #restarting = new Set<string>();

  constructor(plans: readonly NodePlan[], fleet: Fleet, log: LauncherLog) {
    this.#plans = plans;
    this.#fleet = fleet;
    this.#log = log;
  }

  nodes(): readonly NodeProcessState[] {
    return this.#plans.map(({ id, url }) => {
      const child = this.#fleet.processOf(id);
      return {
        id,
        url,
        state: stateOf(child),
        pid: child?.running === true ? child.pid : null,
        partitioned: this.#partitioned.has(id),
        failure: failureOf(child),
      };
    });
  }

  /**
   * `kill` resolves when the process has ended, and `restart` when the new one is started. An action that does not apply
   * to the node's state does nothing, as pausing a node that is down. Throws MEMBER_NOT_FOUND for an unknown id.
   */
  async apply(id: string, action: PlaygroundAction): Promise<void> {
    const plan = this.#plans.find((each) => each.id === id);
    const child = this.#fleet.processOf(id);
    if (plan === undefined || child === undefined)
      throw new BalsaError("MEMBER_NOT_FOUND", `the nodes are ${this.#plans.map((each) => each.id).join(", ")}`);
    if (action === "pause" && process.platform === "win32")
      throw new BalsaError("BAD_REQUEST", "Windows has no signal that pauses a process");
    this.#log.write("info", `playground: ${action}`, id);
    switch (action) {
      case "kill":
        this.#restarting.delete(id);
        return await child.kill();
      case "restart":
        return await this.#restart(plan, child);
      case "pause":
        return child.pause();
      case "resume":
        return child.resume();
      case "partition":
        this.#partitioned.add(id);
        return this.#sendCuts();
      case "heal":
        this.#partitioned.delete(id);
        return this.#sendCuts();
    }
  }

  async #restart(plan: NodePlan, child: NodeProcess): Promise<void> {
    this.#restarting.add(plan.id);
    await child.stop(stopMsMax);
    // Only the first of concurrent restarts starts a process. A kill cancels them all.
    if (!this.#restarting.delete(plan.id) || this.#fleet.isStopping) return;
    this.#fleet.spawn(plan, joinArgs(this.#plans.find((other) => other !== plan)));
    this.#sendCuts();
  }

  /** Both ends cut a link, so it is cut even if one of them is paused or starting. */
  #sendCuts(): void {
    const links = new NodeLinks();
    links.partition([...this.#partitioned].map((id) => [id]));
    const ids = this.#plans.map(({ id }) => id);
    for (const id of ids) this.#fleet.processOf(id)?.setCuts(links.cutsOf(id, ids));
  }
}

function stateOf(child: NodeProcess | undefined): ProcessState {
  if (child?.running !== true) return "down";
  if (child.isEndRequested) return "stopping";
  if (child.isPaused) return "paused";
  return child.isReady ? "running" : "starting";
}

function failureOf(child: NodeProcess | undefined): string | null {
  if (child?.exit === undefined || child.isEndRequested) return null;
  return `The process ${describeExit(child.exit)}. The output of balsa cluster has its log.`;
}
