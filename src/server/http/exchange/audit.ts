/**
 * @module
 * The audit log: one line for each administrative request, and for denied requests up to a rate limit.
 *
 * For each port and status, at most ten denials are logged in 10 s, and the others are counted. They show a key only up
 * to its last `/`, since the rest may be a session's id. A change whose line says `lost its connection` may still take
 * effect.
 *
 * On the etcd port, a line has `succeeded` or `failed` instead of a status.
 */

import type { Clock } from "../../../base/async/clock.ts";
import { type AuditOutput, AuditWriter } from "../../service/auth/audit-writer.ts";
import type { Exchange } from "./exchange.ts";
import { loggedTarget } from "./logged-target.ts";

/** Passed to `Exchange.audit` in place of a status when the connection closed first. */
export const abandoned = 0;

export class AuditLog {
  readonly #writer: AuditWriter;

  constructor(output: AuditOutput, clock: Clock) {
    this.#writer = new AuditWriter(output, clock);
  }

  /** The default `Exchange.audit`. All requests share this function, so an ordinary request allocates nothing. */
  readonly logIfDenied = (exchange: Exchange, status: number): void => {
    if (isDenial(status) && !exchange.isDenialLogged && this.#writer.countDenial(status))
      this.#log(exchange, `was denied with ${status}`, addressOf(exchange));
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
    this.#writer.flush();
  }

  #log({ request, sender, subject, details }: Exchange, outcome: string, from: string): void {
    const [path = ""] = (request.url ?? "").split("?", 1);
    const about = subject === "" ? "" : `of ${subject} `;
    this.#writer.write(`${request.method} ${loggedTarget(path)}`, about + outcome, { by: sender, from, ...details });
  }
}

function isDenial(status: number): boolean {
  return status === 401 || status === 403;
}

function addressOf({ request }: Exchange): string {
  return request.socket.remoteAddress ?? "";
}
