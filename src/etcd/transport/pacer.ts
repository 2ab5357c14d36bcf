/**
 * @module
 * Spreads a burst of responses over several event-loop iterations. node:http2 writes to the socket only between
 * iterations. So a client whose calls share one read index or one commit would be idle until the last response is
 * prepared, and would then send its next calls in one burst again, while the node is idle.
 */

import type { ServerClock } from "../../base/async/server-clock.ts";

const writesPerTurn = 16;

export class ResponsePacer {
  readonly #clock: Pick<ServerClock, "defer">;
  readonly #queue: (() => void)[] = [];
  /** In this iteration. While it is above 0, the next turn is scheduled. */
  #writes = 0;

  constructor(clock: Pick<ServerClock, "defer">) {
    this.#clock = clock;
  }

  /** Calls `write` now or soon, in order. It must not throw. */
  run(write: () => void): void {
    if (this.#writes >= writesPerTurn) this.#queue.push(write);
    else this.#write(write);
  }

  #write(write: () => void): void {
    if (this.#writes++ === 0) this.#clock.defer(this.#onTurn);
    write();
  }

  /** Takes at least half of the queue, so that long iterations do not limit the throughput. */
  readonly #onTurn = (): void => {
    this.#writes = 0;
    for (const write of this.#queue.splice(0, Math.max(writesPerTurn, this.#queue.length >> 1))) this.#write(write);
  };
}
