/**
 * @module
 * Adds the defaults to a node's options.
 */

import { StartError } from "../../base/errors/balsa-error.ts";
import { withoutSecrets } from "../../base/errors/secret.ts";
import { type LogLine, loggerOf } from "../../base/logger.ts";
import { type PemSource, pathOf } from "../../base/tls/source.ts";
import { temporaryDirectory } from "../host/temporary-directory.ts";
import { etcdListenOf } from "./addresses.ts";
import { defaults, defaultValueBytesMax } from "./defaults.ts";
import type { NodeOptions, NodeTlsOptions, StartOptions } from "./options.ts";
import { intendedPath, isLiteralPath, isUrl, unquote } from "./user-path.ts";
import { switchIn } from "./variables.ts";

/** Without `data`, creates a temporary directory that the node must remove. Undefined options count as omitted. */
export async function completeOptions(
  startOptions: StartOptions,
): Promise<{ readonly options: NodeOptions; readonly temporary: boolean }> {
  const defined: StartOptions = Object.fromEntries(
    Object.entries(startOptions).filter(([, value]) => value !== undefined),
  );
  const temporary = defined.data === undefined;
  const preloads = defined.preloads ?? switchIn(process.env, "BALSA_PRELOADS");
  const options: NodeOptions = {
    id: "n1",
    http: "127.0.0.1:0",
    raft: "127.0.0.1:0",
    begin: temporary ? { kind: "bootstrap" } : { kind: "continue" },
    heal: true,
    insecure: false,
    allowedHosts: [],
    corsOrigins: [],
    valueBytesMax: defaultValueBytesMax(etcdListenOf(defined) !== undefined),
    tickMs: defaults.tickMs,
    electionTimeoutTicks: defaults.electionTimeoutTicks,
    leaseReads: false,
    slowRequestMs: defaults.slowRequestMs,
    ...(preloads !== undefined && { preloads }),
    ...defined,
    ...intendedPaths(defined),
    ...(defined.secret !== undefined && { tokens: "required" }),
    log: (line) => defined.log?.(lineWithoutSecrets(line)),
    data: defined.data === undefined ? await temporaryDirectory() : intendedPath(defined.data, "data"),
  };
  if (isLiteralPath(options.data)) {
    const message =
      `the data directory ${JSON.stringify(options.data)} exists under exactly this name, so it is used. ` +
      "If a URL, ~, quotes or white space were not meant literally, stop the node and move the directory";
    loggerOf(options.log).warn(message);
  }
  return { options, temporary };
}

function intendedPaths({ backups, tls, peerTls, etcdClientCa }: StartOptions): StartOptions {
  const caPath = etcdClientCa === undefined ? undefined : pathOf(etcdClientCa);
  return {
    ...(caPath !== undefined && { etcdClientCa: intendedPath(caPath, "etcdClientCa") }),
    ...(backups && { backups: { ...backups, directory: backupDirectoryOf(backups.directory) } }),
    ...(tls && { tls: withIntendedFiles(tls, "tls") }),
    ...(peerTls && { peerTls: withIntendedFiles(peerTls, "peerTls") }),
  };
}

/** Rejects a URL even if a folder of that name exists: those backups are not where the user expects. */
function backupDirectoryOf(directory: string): string {
  if (!isUrl(unquote(directory))) return intendedPath(directory, "backups.directory");
  throw new StartError("backups.directory is a URL, and has to be a local directory. Only auto takes s3://");
}

function withIntendedFiles<Options extends NodeTlsOptions>(options: Options, option: string): Options {
  const files: Record<string, PemSource> = {};
  for (const name of ["cert", "key", "ca"] as const) {
    const source = options[name];
    const path = source === undefined ? undefined : pathOf(source);
    if (path !== undefined) files[name] = intendedPath(path, `${option}.${name}`);
  }
  return { ...options, ...files };
}

function lineWithoutSecrets(line: LogLine): LogLine {
  const fields = Object.entries(line.fields).map(([name, value]) => [
    name,
    typeof value === "string" ? withoutSecrets(value) : value,
  ]);
  return { ...line, message: withoutSecrets(line.message), fields: Object.fromEntries(fields) };
}
