/**
 * @module
 * A simulated node's wait for its removal. It mirrors `hand-over/leave.ts` around the real `Departure`.
 */

import { Departure } from "../../../../src/cluster/auto/decide/departure.ts";
import type { Poll } from "../../../../src/cluster/auto/decide/instance.ts";
import { leaveMsMax } from "../../../../src/cluster/options/defaults.ts";
import type { SimNode } from "./node.ts";
import type { SimPolls } from "./polls.ts";
import type { World } from "./world.ts";

export class Leaving {
  readonly #world: World;
  readonly #node: SimNode;
  readonly #polls: SimPolls;
  readonly #address: string;
  readonly #departure: Departure;
  readonly #startedAtMs: number;
  #possibleAtMs: number;
  #dueAtMs = 0;
  #isPolling = false;
  #hadSuccessor = false;
  #leftAtMs: number | null = null;

  constructor(world: World, node: SimNode, polls: SimPolls, address: string, pollsAtStop: readonly Poll[]) {
    this.#world = world;
    this.#node = node;
    this.#polls = polls;
    this.#address = address;
    this.#startedAtMs = this.#possibleAtMs = world.nowMs;
    const { id: nodeId, clusterId } = node.core;
    const { expect, hasFixedList } = world.plan;
    const departing = { name: "app", expect, nodeId, clusterId, electionTimeoutMs: 1_000, usesDns: !hasFixedList };
    this.#departure = new Departure({ ...departing, polls: pollsAtStop });
  }

  /** Returns whether the wait has ended. */
  tick(): boolean {
    const { nowMs } = this.#world;
    if (nowMs < this.#dueAtMs) return false;
    this.#isPolling = !this.#isPolling;
    if (this.#isPolling) {
      this.#polls.readList();
      this.#polls.refresh(() => true);
      return false;
    }
    const polls = this.#polls.all.filter(({ address }) => address !== this.#address);
    return this.#node.isAwaited && this.#node.outcome !== null ? this.#isPromoted(polls) : this.#givesUp(polls);
  }

  #givesUp(polls: readonly Poll[]): boolean {
    const { nowMs, log, warnings } = this.#world;
    this.#node.observe();
    const sight = this.#node.observation;
    this.#hadSuccessor ||= sight.state === "voter" && this.#departure.expectsSuccessor(sight, polls);
    const obstacle = this.#departure.obstacle(sight, polls);
    if (obstacle === null) {
      this.#possibleAtMs = nowMs;
      this.#dueAtMs = nowMs + 300;
      this.#node.intent = "leave";
      this.#node.isAwaited = true;
    }
    const isBlocked = obstacle !== null && nowMs - this.#possibleAtMs >= obstacle.graceMs;
    if (!isBlocked && nowMs - this.#startedAtMs < leaveMsMax) return false;
    log(`${this.#address} stays a member: ${obstacle?.reason ?? "it was not removed in time"}`);
    if (this.#departure.strandsOthers(sight, polls)) warnings.push("the other instances have no majority");
    return true;
  }

  #isPromoted(polls: readonly Poll[]): boolean {
    const { nowMs, plan } = this.#world;
    this.#leftAtMs ??= nowMs;
    const voters = polls.filter((poll) => "status" in poll && poll.status.node?.state === "voter");
    return !this.#hadSuccessor || voters.length >= plan.expect || nowMs - this.#leftAtMs >= 2_000;
  }
}
