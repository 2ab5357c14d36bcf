/**
 * @module
 * `GET /snapshot`: all keys and leases as of one revision, as a file to keep, while writes go on.
 */

import { Semaphore } from "../../../base/async/semaphore.ts";
import { MomentClosedError } from "../../../kv/state-view.ts";
import { backupPieces } from "../../../storage/backup/pieces.ts";
import { giveWay, type MomentReads, momentHeaders, type ReadMoment } from "../../service/reads.ts";
import type { Exchange } from "../exchange/exchange.ts";
import { conditionFields, refuseFields } from "../exchange/header.ts";
import type { PendingRequests } from "../exchange/pending-requests.ts";
import { levelParameters, parseFlag, parseLevel, parseQuery } from "../exchange/query.ts";
import { AnswerStream } from "../exchange/response-stream.ts";

/** At once: each keeps a moment of the state, and with it disk space, for as long as it takes. */
const backupsMax = 4;
/** A client that is slower than this gets no whole backup. */
const backupParameters: readonly string[] = [...levelParameters, "tokens"];
const backupMsMax = 2 * 60 * 60 * 1000;

export class Backups {
  readonly #requests: PendingRequests;
  readonly #moments: MomentReads;
  readonly #turnstile = new Semaphore(backupsMax, 0);

  constructor(requests: PendingRequests, moments: MomentReads) {
    this.#requests = requests;
    this.#moments = moments;
  }

  onRequest(exchange: Exchange, queryText: string): void {
    refuseFields(exchange.request.headers, conditionFields);
    const parameters = parseQuery(queryText, backupParameters);
    const level = parseLevel(parameters);
    const withTokens = parseFlag(parameters, "tokens");
    exchange.subject = "a backup";
    const onMoment = (read: ReadMoment): Promise<void> => this.#answer(exchange, withTokens, read);
    const asked = { kind: "admin" } as const;
    this.#moments.submit(exchange, { level, revision: undefined, onMoment, asked, turnstile: this.#turnstile });
    exchange.kind = "backup";
  }

  /** Begins the answer and ends it; when it cannot be made whole, by cutting the connection. */
  async #answer(exchange: Exchange, withTokens: boolean, { moment, ageMs }: ReadMoment): Promise<void> {
    const { revision } = moment;
    const headers = ["Content-Type", "application/octet-stream", "Cache-Control", "no-store"];
    headers.push("Content-Disposition", `attachment; filename="backup-${revision}.balsa"`);
    headers.push(...momentHeaders(revision, ageMs));
    if (exchange.request.method === "HEAD") return exchange.sendWhole(200, headers, "");
    const details = { revision, withTokens, complete: false };
    exchange.details = details;
    const stream = new AnswerStream(exchange, 200, headers);
    const { clusterId } = this.#requests.options;
    const untilMs = performance.now() + backupMsMax;
    try {
      for await (const piece of backupPieces(moment, { clusterId, withTokens })) {
        if (performance.now() > untilMs || !(await stream.write(piece))) return;
        await giveWay(this.#requests);
      }
      details.complete = true;
      stream.end();
    } catch (error) {
      // The state was replaced under it: the client sees that the file is not whole, and begins again.
      if (!(error instanceof MomentClosedError)) throw error;
    } finally {
      stream.close();
    }
  }
}
