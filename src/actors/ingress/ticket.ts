/**
 * @module
 * What a request is known by while it waits. It leads back to the client, so nobody keeps a table of clients by id.
 */

import type { Milestones, Outcome } from "./request.ts";

/** For one request. Who waits for the outcome extends it; a plain one is for work that no client waits for. */
export class Ticket {
  /** Where it stands in `Waits`, which alone sets it; -1 while it does not. */
  place = -1;
  /** Higher for those that came into `Waits` later. */
  arrival = 0;

  /** Called at most once, after the turn that has decided the request. That may follow its cancellation. */
  onOutcome(_outcome: Outcome, _milestones: Milestones | null): void {}
}
