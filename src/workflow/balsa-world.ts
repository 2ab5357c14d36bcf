/**
 * @module
 * The type of a World. It stands apart, so that the package's declarations have none of the internals.
 */

import type { World } from "@workflow/world";

export interface BalsaWorld extends World {
  /** Lets this process work on runs. It does not wait for the app's server. */
  start(): Promise<void>;
  /** Stops the work of this process for good, after `drain`. The client that was passed in stays open. */
  close(): Promise<void>;
}
