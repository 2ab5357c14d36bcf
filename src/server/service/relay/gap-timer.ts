/**
 * @module
 * When subscribers get a gap because of one peer, without I/O. Time is counted in ticks of one second.
 *
 * A silent peer may be down, or may accept messages behind a broken link, and never report their loss. So gaps repeat
 * for as long as it is a member. A node accepts messages only while it reaches the leader, so the gaps become rare once
 * the leader has lost the peer too. They never stop, because the leader's reports can miss a short contact,
 * or a member with a hung disk.
 */

/** A node whose state is older counts as cut off. It accepts no messages, and its clients move to another. */
export const cutOffAgeMs = 5_000;
/** How long a peer may accept messages after its last known contact with the leader, which is checked once a tick. */
const acceptingTicks = cutOffAgeMs / 1_000 + 2;
/** The time between gaps while messages may be getting lost. It also applies if only empty frames reveal losses. */
export const repeatTicks = 10;
/** Once the leader has reported the peer as unhealthy for longer than it may accept messages, the gaps become rarer. */
const backoffFactor = 8;
/** The longest time between the gaps for a silent member. */
export const repeatTicksMax = 3_600;

export class GapTimer {
  #isSuspected = false;
  #hasLoss = false;
  #ticksSinceGap = Number.POSITIVE_INFINITY;
  /** The time since the peer was last known to be able to accept messages. */
  #idleTicks = 0;

  /** Whether the peer is a member that was silent at the last tick, and still is. */
  get isSuspected(): boolean {
    return this.#isSuspected;
  }

  /** Whether the peer has stopped accepting messages, as far as this node knows. */
  get hasStopped(): boolean {
    return this.#idleTicks >= acceptingTicks;
  }

  markActive(): void {
    this.#idleTicks = 0;
  }

  /** Call for each gap that subscribers get, whatever its cause. */
  onGap(): void {
    this.#hasLoss = false;
    this.#ticksSinceGap = 0;
  }

  /**
   * Returns whether a gap is due. Unless it is urgent, it keeps its distance from the last one: over a link that works
   * in one direction only, every frame reveals a loss.
   */
  onFrame({ hasLoss, isUrgent }: { readonly hasLoss: boolean; readonly isUrgent: boolean }): boolean {
    this.#hasLoss ||= hasLoss;
    const isDue = this.#hasLoss && (isUrgent || this.#isSuspected || this.#ticksSinceGap >= repeatTicks);
    this.#isSuspected = false;
    this.markActive();
    return isDue;
  }

  /** Returns whether a gap is due. */
  tick(isSuspected: boolean): boolean {
    const isNew = isSuspected && !this.#isSuspected;
    this.#isSuspected = isSuspected;
    this.#ticksSinceGap += 1;
    this.#idleTicks = isNew ? 0 : this.#idleTicks + 1;
    const idleTicksAtGap = this.#idleTicks - this.#ticksSinceGap;
    const waitTicks = idleTicksAtGap < acceptingTicks ? repeatTicks : backoffFactor * idleTicksAtGap;
    return isNew || (isSuspected && this.#ticksSinceGap >= Math.min(waitTicks, repeatTicksMax));
  }
}
