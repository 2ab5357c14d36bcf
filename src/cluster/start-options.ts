/**
 * @module
 * What a program left out of a node's options, filled in.
 */

import { withoutSecrets } from "../errors/secret.ts";
import { defaults } from "./defaults.ts";
import type { LogLine, NodeOptions, StartOptions } from "./options.ts";
import { temporaryDirectory } from "./temporary-directory.ts";

/** Makes the directory when none is named: then it is temporary, and the node's to remove. Undefined is left out. */
export async function completeOptions(
  asked: StartOptions,
): Promise<{ readonly options: NodeOptions; readonly temporary: boolean }> {
  const given: StartOptions = Object.fromEntries(Object.entries(asked).filter(([, value]) => value !== undefined));
  const temporary = given.data === undefined;
  const options: NodeOptions = {
    id: "n1",
    http: "127.0.0.1:0",
    raft: "127.0.0.1:0",
    begin: temporary ? { kind: "bootstrap" } : { kind: "continue" },
    heal: true,
    insecure: false,
    allowedHosts: [],
    corsOrigins: [],
    valueBytesMax: defaults.valueBytesMax,
    tickMs: defaults.tickMs,
    electionTimeoutTicks: defaults.electionTimeoutTicks,
    leaseReads: false,
    historyBytesMax: defaults.historyBytesMax,
    slowRequestMs: defaults.slowRequestMs,
    ...given,
    log: (line) => given.log?.(lineWithoutSecrets(line)),
    data: given.data ?? (await temporaryDirectory()),
  };
  return { options, temporary };
}

function lineWithoutSecrets(line: LogLine): LogLine {
  const fields = Object.entries(line.fields).map(([name, value]) => [
    name,
    typeof value === "string" ? withoutSecrets(value) : value,
  ]);
  return { ...line, message: withoutSecrets(line.message), fields: Object.fromEntries(fields) };
}
