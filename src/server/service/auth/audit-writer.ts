/**
 * @module
 * Writes the lines of the audit log for one port, and limits the rate of those for denied requests.
 */

import type { Clock, ClockTimer } from "../../../base/async/clock.ts";
import { withoutSecrets } from "../../../base/errors/secret.ts";
import type { Backend } from "../backend.ts";

/** Lines for each denial status in one window. 401 and 403 count separately, so a flood of one cannot hide the other. */
const denialsMax = 10;
const windowMs = 10_000;
const requestCharsMax = 200;

export type AuditOutput = Pick<Backend, "audit">;

export class AuditWriter {
  readonly #output: AuditOutput;
  readonly #clock: Clock;
  /** Denials in the current window, by status. */
  readonly #denials = new Map<number, number>();
  #window: ClockTimer | undefined;

  constructor(output: AuditOutput, clock: Clock) {
    this.#output = output;
    this.#clock = clock;
  }

  /** Counts a denial, and returns whether it gets a line. */
  countDenial(status: number): boolean {
    const count = (this.#denials.get(status) ?? 0) + 1;
    this.#denials.set(status, count);
    this.#window ??= this.#clock.setTimer(windowMs, () => this.flush()).unref();
    return count <= denialsMax;
  }

  /** `request` is the method and path. */
  write(request: string, outcome: string, fields: Parameters<AuditOutput["audit"]>[1]): void {
    // Secrets are removed first: one that is cut short would not be recognised.
    this.#output.audit(`${withoutSecrets(request).slice(0, requestCharsMax)} ${withoutSecrets(outcome)}`, fields);
  }

  /** Ends the window, and logs how many of its denials had no line. */
  flush(): void {
    this.#window?.cancel();
    this.#window = undefined;
    for (const [status, count] of this.#denials) {
      const suppressed = count - denialsMax;
      if (suppressed > 0) this.#output.audit(`${suppressed} more requests were denied with ${status}`, { suppressed });
    }
    this.#denials.clear();
  }
}
