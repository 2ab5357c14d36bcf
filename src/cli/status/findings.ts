/**
 * @module
 * Finds what no alarm reports in the members' statuses: certificates that expire, and settings that differ.
 */

import type { JsonObject } from "../../base/json/object.ts";
import { fieldsOf } from "../../cluster/options/expectation.ts";
import type { Problem, Statuses } from "./survey.ts";

export interface Findings {
  readonly problems: readonly Problem[];
  /** These do not change the verdict. */
  readonly notices: readonly string[];
}

const ports = [
  { port: "http", use: "clients", effect: "clients cannot open new connections to it" },
  { port: "peer", use: "other nodes", effect: "a connection between nodes that ends cannot be opened again" },
] as const;

const flagBySetting = {
  tokens: "--tokens",
  tickMs: "--tick-ms",
  electionTimeoutTicks: "--election-timeout-ticks",
  leaseReads: "--lease-reads",
  valueBytesMax: "--value-bytes-max",
  historyBytesMax: "--history-bytes",
} as const;

const renewal = "overwrite its files with a new one, which the node loads without a restart";

export function findingsIn({ statuses, missing }: Statuses, nowMs: number): Findings {
  const problems: Problem[] = [];
  const notices: string[] = [];
  for (const status of statuses) {
    const id = String(status["id"]);
    for (const { port, use, effect } of ports) {
      const { mode, expiresAt, expiring } = fieldsOf(fieldsOf(status["tls"])[port]);
      if (typeof expiresAt !== "string") continue;
      const subject = `the certificate of ${id} for ${use}, or its CA,`;
      const isExpired = Date.parse(expiresAt) <= nowMs;
      // Such a port may have no client that uses TLS.
      if (isExpired && port === "http" && mode === "both")
        notices.push(`${subject} expired at ${expiresAt}, so only clients without TLS can connect: ${renewal}`);
      else if (isExpired) {
        const detail = `${subject} expired at ${expiresAt}: ${effect}`;
        problems.push({ kind: "certificate-expired", nodes: [id], detail, advice: renewal });
      } else if (expiring === true) notices.push(`${subject} expires at ${expiresAt}: ${renewal}`);
    }
  }
  const expired = expiredAmong({ statuses, missing });
  for (const { id } of expired) {
    const detail = `the certificate of ${id} for clients, or its CA, has expired: ${ports[0].effect}`;
    problems.push({ kind: "certificate-expired", nodes: [id], detail, advice: renewal });
  }
  notices.push(...uncheckedCertificates({ statuses, missing: missing.filter((one) => !expired.includes(one)) }));
  const clusterIds = new Set(statuses.map(({ clusterId }) => clusterId));
  for (const id of clusterIds) notices.push(...differences(statuses.filter(({ clusterId }) => clusterId === id)));
  return { problems, notices };
}

/** The members whose certificates an endpoint has rejected, with OpenSSL's text. Their mode is taken to be the others'. */
function expiredAmong({ statuses, missing }: Statuses): Statuses["missing"] {
  if (statuses.some(({ tls }) => fieldsOf(fieldsOf(tls)["http"])["mode"] === "both")) return [];
  return missing.filter(({ failure }) => failure?.startsWith("certificate has expired"));
}

/** An expired certificate may be why a status is missing. Without TLS, a stopped member gets no notice. */
function uncheckedCertificates({ statuses, missing }: Statuses): readonly string[] {
  const hasTls = statuses.some(({ tls }) => ports.some(({ port }) => "expiresAt" in fieldsOf(fieldsOf(tls)[port])));
  const names = missing
    .filter(({ failure }) => hasTls || failure !== undefined)
    .map(({ id, failure }) => (failure === undefined ? id : `${id} (${failure})`));
  if (names.length === 0) return [];
  return [`these members gave no status, so their certificates were not checked for expiry: ${names.join(", ")}`];
}

/** Ignores a node that does not report a setting. */
function differences(statuses: readonly JsonObject[]): readonly string[] {
  return Object.entries(flagBySetting).flatMap(([name, flag]) => {
    const reported = statuses
      .map(({ id, settings }) => ({ id, value: fieldsOf(settings)[name] }))
      .filter(({ value }) => value !== undefined);
    if (new Set(reported.map(({ value }) => value)).size < 2) return [];
    return [
      `the nodes differ in ${flag}: ${reported.map(({ id, value }) => `${String(id)} has ${String(value)}`).join(", ")}`,
    ];
  });
}
