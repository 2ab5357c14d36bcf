/**
 * @module
 * `GET /snapshot`: streams a backup of all keys and leases at one revision, while writes continue.
 */

import { type BackupReader, backupMsMax } from "../../service/maintenance.ts";
import { type Context, type ExchangeCall, type Target } from "../context.ts";
import type { Exchange } from "../exchange/exchange.ts";
import { conditionHeaderNames, rejectHeaders, revisionHeaders } from "../exchange/header.ts";
import { levelParameters, parseFlag, parseLevel, parseQuery } from "../exchange/query.ts";
import { sendStream } from "../exchange/response-stream.ts";

const backupParameters: readonly string[] = [...levelParameters, "tokens"];

export function getBackup({ service }: Context, call: ExchangeCall, { query }: Target): void {
  const exchange = call.request;
  rejectHeaders(exchange.request.headers, conditionHeaderNames);
  const parameters = parseQuery(query, backupParameters);
  const level = parseLevel(parameters);
  const withTokens = parseFlag(parameters, "tokens");
  exchange.subject = "a backup";
  service.maintenance.backup(call, { level, withTokens }, (reader) => {
    const headers = ["Content-Type", "application/octet-stream", "Cache-Control", "no-store"];
    headers.push("Content-Disposition", `attachment; filename="backup-${reader.revision}.balsa"`);
    headers.push(...revisionHeaders(reader.revision, reader.ageMs));
    return sendStream(exchange, headers, auditedPieces(exchange, reader, withTokens), backupMsMax);
  });
  exchange.kind = "backup";
}

/** Records for the audit log whether all pieces were sent. */
async function* auditedPieces(exchange: Exchange, reader: BackupReader, withTokens: boolean): AsyncGenerator<Buffer> {
  const details = { revision: reader.revision, withTokens, complete: false };
  exchange.details = details;
  yield* reader.pieces;
  details.complete = true;
}
