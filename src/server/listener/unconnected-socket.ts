/**
 * @module
 * The socket that handlers expect with a request, for requests that do not come from the network.
 */

import { Socket } from "node:net";

/** It never has a handle of the operating system. */
export class UnconnectedSocket extends Socket {
  readonly #onDestroy: () => void;

  constructor(onDestroy: () => void) {
    super();
    this.#onDestroy = onDestroy;
  }

  override destroy(): this {
    if (this.destroyed) return this;
    // The inherited method would use `process.nextTick`, which fake timers replace.
    Reflect.set(this, "destroyed", true);
    this.#onDestroy();
    return this;
  }

  override resetAndDestroy(): this {
    return this.destroy();
  }

  override setTimeout(): this {
    return this;
  }
}
