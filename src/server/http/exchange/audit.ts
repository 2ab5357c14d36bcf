/**
 * @module
 * The audit log: one line for each administrative request, and for denied requests up to a rate limit.
 */

import { type Clock, type ClockTimer, systemClock } from "../../../base/async/clock.ts";
import { withoutSecrets } from "../../../base/errors/secret.ts";
import type { Service } from "../../service/service.ts";
import type { Exchange } from "./exchange.ts";

/** Lines for each denial status in one window. 401 and 403 count separately, so a flood of one cannot hide the other. */
const denialsMax = 10;
const windowMs = 10_000;
const requestCharsMax = 200;

/** Passed to `Exchange.audit` in place of a status when the connection closed first. */
export const abandoned = 0;

export class AuditLog {
  readonly #output: Service["log"];
  /** Denials in the current window, by status. */
  readonly #denials = new Map<number, number>();
  readonly #clock: Clock;
  #window: ClockTimer | undefined;

  constructor(output: Service["log"], clock: Clock = systemClock) {
    this.#clock = clock;
    this.#output = output;
  }

  /** The default `Exchange.audit`. All requests share this function, so an ordinary request allocates nothing. */
  readonly logIfDenied = (exchange: Exchange, status: number): void => {
    if (!isDenial(status)) return;
    const count = (this.#denials.get(status) ?? 0) + 1;
    this.#denials.set(status, count);
    this.#window ??= this.#clock.setTimer(windowMs, () => this.flush()).unref();
    if (count <= denialsMax) this.#log(exchange, `was denied with ${status}`, addressOf(exchange));
  };

  /** Logs an admitted request once, whatever its outcome. */
  track(exchange: Exchange): void {
    // A closed socket no longer has its address.
    const from = addressOf(exchange);
    exchange.audit = (_, status) => {
      exchange.audit = undefined;
      if (isDenial(status)) return this.logIfDenied(exchange, status);
      this.#log(exchange, status === abandoned ? "lost its connection" : `was answered with ${status}`, from);
    };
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

  #log({ request, sender, subject, details }: Exchange, outcome: string, from: string): void {
    const [path = ""] = (request.url ?? "").split("?", 1);
    // Secrets are removed first: one that is cut short would not be recognised.
    const what = withoutSecrets(`${request.method} ${path}`).slice(0, requestCharsMax);
    const about = subject === "" ? "" : ` of ${subject}`;
    this.#output.audit(`${what}${withoutSecrets(about)} ${outcome}`, { by: sender, from, ...details });
  }
}

function isDenial(status: number): boolean {
  return status === 401 || status === 403;
}

function addressOf({ request }: Exchange): string {
  return request.socket.remoteAddress ?? "";
}
