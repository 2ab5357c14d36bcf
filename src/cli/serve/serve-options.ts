/**
 * @module
 * Validates the settings of `balsa serve`, and converts them to node options.
 */

import { readdirSync } from "node:fs";
import type { AutoBackups } from "../../auto/backups/options.ts";
import { isBucketUrl } from "../../auto/backups/s3/folder.ts";
import type { SetupWithPeers } from "../../auto/check-options.ts";
import { isLoopback, isUnspecified, parseAddress } from "../../base/address/address.ts";
import { isNodeId } from "../../base/address/node-id.ts";
import { originUrl } from "../../base/cache/group-rules.ts";
import { isError } from "../../base/errors/caught.ts";
import { type LogLine, loggerOf } from "../../base/logger.ts";
import { baseOf } from "../../client/transport/endpoints.ts";
import { securedPorts } from "../../cluster/options/addresses.ts";
import { defaultValueBytesMax, nodeLimits } from "../../cluster/options/defaults.ts";
import {
  type BackupPlan,
  type Begin,
  backupDefaults,
  backupEveryMsMin,
  type NodeOptions,
} from "../../cluster/options/options.ts";
import { tokenModes } from "../../cluster/options/token-mode.ts";
import { checkAddress, type Settings, UsageError } from "../args/resolve.ts";
import { rejectBesideSecret } from "../args/secret-flags.ts";
import { tlsSettings } from "../args/settings.ts";
import { fileOf, tlsOptionsOf } from "../args/tls-flags.ts";

type Port = "http" | "raft" | "etcd";

/** Returns the node's complete options. Throws a UsageError that says what to fix. */
export function nodeOptionsOf(
  settings: Settings,
  log: (line: LogLine) => void,
  secret?: readonly string[],
): NodeOptions {
  const automatic = [
    "expect",
    "drop-after",
    "grace-period",
    "standbys",
    "no-found",
    "backup-restore",
    "backup-required",
    "backup-continuous",
    "backup-recent-bytes",
  ].find((name) => isSet(settings, name));
  if (automatic !== undefined) throw new UsageError(`--${automatic} can only be used with --auto`);
  const id = requiredId(settings);
  const data = settings.requiredText("data");
  const begin = beginOf(settings, data);
  const insecure = settings.switch("insecure");
  const security = securityOf(settings, log, secret);
  const isSecured = securedPorts(security);
  const advertiseHttp = addressOf(settings, "advertise-http");
  const advertiseRaft = addressOf(settings, "advertise-raft");
  const http = listenAddressOf(settings, "http", insecure || isSecured.http);
  const raft = listenAddressOf(settings, "raft", insecure || isSecured.raft);
  requireDistinct("--http and --raft", http, raft);
  requireReachable("http", http, advertiseHttp);
  requireReachable("raft", raft, advertiseRaft);
  requireDistinct("--advertise-http and --advertise-raft", advertiseHttp ?? http, advertiseRaft ?? raft);
  if (settings.has("etcd")) {
    const etcd = listenAddressOf(settings, "etcd", insecure || isSecured.http || settings.has("etcd-client-ca"));
    const advertiseEtcd = addressOf(settings, "advertise-etcd");
    requireDistinct("--http and --etcd", http, etcd);
    requireDistinct("--raft and --etcd", raft, etcd);
    // If --http listens on every address too, the host of --advertise-http serves both.
    if (advertiseEtcd !== undefined || !isUnspecified(parseAddress(http)?.host ?? ""))
      requireReachable("etcd", etcd, advertiseEtcd);
  }
  return {
    id,
    http,
    raft,
    data,
    begin,
    peers: settings.list("peer").map((url) => urlOf("--peer", url)),
    insecure,
    ...security,
    ...commonOptionsOf(settings, log),
    ...nodeBackupsOf(settings),
  };
}

/** The options of `--auto`. `addresses` has `--http` and `--raft` without their defaults. Throws a UsageError. */
export function autoOptionsOf(
  settings: Settings,
  addresses: Settings,
  log: (line: LogLine) => void,
  secret?: readonly string[],
): SetupWithPeers {
  const manual = ["id", "bootstrap", "join", "learner"].find((name) => isSet(settings, name));
  if (manual !== undefined)
    throw new UsageError(
      `--${manual} cannot be used with --auto: each instance names its node, and forms or joins a cluster by itself`,
    );
  if (!settings.has("peer"))
    throw new UsageError("--auto needs --peer: host:port of every instance, this one included, or dns:host:port");
  const voters = settings.has("expect") ? settings.count("expect") : 3;
  const expect = ([1, 3, 5] as const).find((count) => count === voters);
  if (expect === undefined) throw new UsageError(`--expect: ${voters} is not 1, 3 or 5`);
  const http = addressOf(addresses, "http");
  const raft = addressOf(addresses, "raft");
  return {
    name: settings.text("auto") ?? "",
    peers: settings.list("peer"),
    expect,
    dropAfter: settings.has("drop-after") ? settings.count("drop-after") : undefined,
    grace: settings.has("grace-period") ? settings.count("grace-period") : undefined,
    standbys: settings.has("standbys") ? settings.count("standbys") : undefined,
    found: !settings.switch("no-found"),
    data: settings.requiredText("data"),
    ...(http === undefined ? {} : { http }),
    ...(raft === undefined ? {} : { raft }),
    insecure: settings.switch("insecure"),
    ...securityOf(settings, log, secret),
    ...commonOptionsOf(settings, log),
    backups: backupsOf(settings),
  };
}

/** A switch that is `false` in a variable or a config file counts as unset. */
function isSet(settings: Settings, name: string): boolean {
  return settings.entries().some(([each, value]) => each === name && value !== false);
}

/** The options that are the same with and without `--auto`. */
function commonOptionsOf(
  settings: Settings,
  log: (line: LogLine) => void,
): Omit<NodeOptions, "id" | "http" | "raft" | "data" | "begin" | "peers" | "insecure" | "backups"> {
  const advertiseHttp = addressOf(settings, "advertise-http");
  const advertiseRaft = addressOf(settings, "advertise-raft");
  return {
    ...(advertiseHttp === undefined ? {} : { advertiseHttp }),
    ...(advertiseRaft === undefined ? {} : { advertiseRaft }),
    ...etcdOptionsOf(settings),
    heal: !settings.switch("no-heal"),
    allowedHosts: settings.list("allowed-host"),
    corsOrigins: settings.list("cors-origin"),
    ui: !settings.switch("no-ui"),
    cacheOrigins: settings.list("cache-origin").map(folderOf),
    valueBytesMax: settings.has("value-bytes-max")
      ? countWithin(settings, "value-bytes-max", 1, nodeLimits.valueBytesMaxMax)
      : defaultValueBytesMax(settings.has("etcd")),
    tickMs: countWithin(settings, "tick-ms", nodeLimits.tickMsMin, nodeLimits.tickMsMax),
    electionTimeoutTicks: countWithin(
      settings,
      "election-timeout-ticks",
      nodeLimits.electionTimeoutTicksMin,
      nodeLimits.electionTimeoutTicksMax,
    ),
    leaseReads: settings.switch("lease-reads"),
    ...(settings.has("history-bytes") && { historyBytesMax: countWithin(settings, "history-bytes", 0) }),
    ...(settings.has("snapshot-log-bytes") && {
      snapshotLogBytes: countWithin(settings, "snapshot-log-bytes", 64 * 1024),
    }),
    ...(settings.has("audit-prefix") && { auditPrefixes: settings.list("audit-prefix") }),
    slowRequestMs: settings.count("slow-request"),
    log,
  };
}

function etcdOptionsOf(settings: Settings): Pick<NodeOptions, "etcd" | "advertiseEtcd"> {
  const etcd = addressOf(settings, "etcd");
  const advertiseEtcd = addressOf(settings, "advertise-etcd");
  if (etcd !== undefined) return { etcd, ...(advertiseEtcd === undefined ? {} : { advertiseEtcd }) };
  if (advertiseEtcd !== undefined) throw new UsageError("--advertise-etcd can only be used with --etcd");
  return {};
}

function etcdClientCaOf(settings: Settings, hasTls: boolean): Pick<NodeOptions, "etcdClientCa"> {
  const etcdClientCa = fileOf(settings, "etcd-client-ca");
  if (etcdClientCa === undefined) return {};
  if (!settings.has("etcd")) throw new UsageError("--etcd-client-ca can only be used with --etcd");
  if (!hasTls)
    throw new UsageError("--etcd-client-ca needs TLS for clients: --tls-cert and --tls-key, or --secret-file");
  return { etcdClientCa };
}

function securityOf(
  settings: Settings,
  log: (line: LogLine) => void,
  secret: readonly string[] | undefined,
): Pick<NodeOptions, "secret" | "tls" | "peerTls" | "tokens" | "etcdClientCa"> {
  const tokens = tokenModes.find((mode) => mode === settings.text("tokens"));
  if (secret === undefined) {
    const tls = tlsOptionsOf(settings, loggerOf(log).warn);
    const hasTls = tls.tls !== undefined && tls.tls.mode !== "off";
    return { ...tls, tokens: tokens ?? "off", ...etcdClientCaOf(settings, hasTls) };
  }
  rejectBesideSecret(
    settings,
    tlsSettings.map(({ name }) => name),
  );
  if (tokens === undefined || tokens === "required")
    return { secret, tokens: "required", ...etcdClientCaOf(settings, true) };
  throw new UsageError(`--tokens ${tokens} cannot be used with a secret, which always requires authentication`);
}

function requiredId(settings: Settings): string {
  const id = settings.requiredText("id");
  if (isNodeId(id)) return id;
  throw new UsageError(`--id: ${JSON.stringify(id)} is not 1 to 64 letters, digits, dots, dashes or underscores`);
}

function addressOf(settings: Settings, name: string): string | undefined {
  return checkAddress(name, settings.text(name));
}

/** `allowsNonLoopback` permits an address outside loopback. */
function listenAddressOf(settings: Settings, name: Port, allowsNonLoopback: boolean): string {
  const text = addressOf(settings, name);
  const address = text === undefined ? null : parseAddress(text);
  if (text === undefined || address === null) throw new UsageError(`--${name} is required`);
  if (allowsNonLoopback || isLoopback(address.host)) return text;
  const forClients =
    name === "etcd" ? "--tls-cert and --tokens required (or --etcd-client-ca)" : "--tls-cert and --tokens required";
  const needed = name === "raft" ? "--peer-tls-cert" : forClients;
  throw new UsageError(
    `--${name} ${text} is outside loopback, where it needs ${needed}, or --secret-file; ` +
      "use an address of 127.0.0.0/8, ::1 or localhost, or allow this one with --insecure",
  );
}

/** The advertised address must be dialable, so it cannot be a wildcard. */
function requireReachable(name: Port, listen: string, advertised: string | undefined): void {
  const address = parseAddress(advertised ?? listen);
  if (address === null || !isUnspecified(address.host)) return;
  const where = advertised === undefined ? `--${name} ${listen}` : `--advertise-${name} ${advertised}`;
  throw new UsageError(
    `${where} stands for every address of this machine, so others cannot connect to it; ` +
      `name an address for them with --advertise-${name} host:port`,
  );
}

/** Port 0 never conflicts, because each listener gets its own free port. */
function requireDistinct(flags: string, a: string, b: string): void {
  const one = parseAddress(a);
  const other = parseAddress(b);
  if (one === null || other === null || one.port === 0) return;
  if (one.host === other.host && one.port === other.port) throw new UsageError(`${flags} are the same address, ${a}`);
}

function beginOf(settings: Settings, data: string): Begin {
  // The last URL is tried first, so that a later flag still overrides an earlier one, even an invalid one.
  const [url, ...fallbackUrls] = settings
    .list("join")
    .filter((text, at, { length }) => at === length - 1 || isHttpUrl(text))
    .map((text) => urlOf("--join", text))
    .reverse();
  const learner = settings.switch("learner");
  if (settings.switch("bootstrap") && url !== undefined) {
    throw new UsageError("--bootstrap and --join cannot be used together: a node starts a cluster or joins one");
  }
  if (learner && url === undefined) throw new UsageError("--learner can only be used with --join");
  if (url !== undefined) return { kind: "join", url, fallbackUrls, learner };
  if (settings.switch("bootstrap")) return { kind: "bootstrap" };
  if (!isFresh(data)) return { kind: "continue" };
  throw new UsageError(
    `${data} is empty: use --bootstrap to start a new ` +
      "cluster, or --join http://127.0.0.1:8091 (the HTTP address of any member) to join one",
  );
}

/** Keeps the path prefix. Drops credentials, a query and a trailing slash, so that routes can be appended. */
function urlOf(flag: string, text: string): string {
  if (!isHttpUrl(text)) throw new UsageError(`${flag}: ${JSON.stringify(text)} is not a URL as http://127.0.0.1:8091`);
  return baseOf(new URL(text));
}

function isHttpUrl(text: string): boolean {
  return URL.canParse(text) && ["http:", "https:"].includes(new URL(text).protocol);
}

function folderOf(text: string): string {
  const url = originUrl(text);
  if (url !== null) return url;
  throw new UsageError(`--cache-origin: ${JSON.stringify(text)} is not a URL that ends in /, as http://host/images/`);
}

/** Whether the directory is missing or empty. If it is unreadable, the node reports that later. */
function isFresh(directory: string): boolean {
  try {
    return readdirSync(directory).length === 0;
  } catch (cause) {
    return isError(cause) && "code" in cause && cause.code === "ENOENT";
  }
}

function backupsOf(settings: Settings): (AutoBackups & Pick<BackupPlan, "directory" | "keep">) | undefined {
  const directory = settings.text("backup-dir");
  const [restore, required, continuous, tokens] = ["restore", "required", "continuous", "tokens"].map((name) =>
    settings.has(`backup-${name}`) ? settings.switch(`backup-${name}`) : undefined,
  );
  for (const name of ["backup-restore", "backup-required", "backup-continuous"].filter((one) => settings.switch(one))) {
    if (directory === undefined) throw new UsageError(`--${name} needs --backup-dir`);
    if (restore === false) throw new UsageError(`--${name} needs --backup-restore`);
  }
  if (directory === undefined) return undefined;
  const everyMs = settings.has("backup-every") ? settings.count("backup-every") : undefined;
  const keep = settings.count("backup-keep");
  if (everyMs !== undefined && everyMs < backupEveryMsMin)
    throw new UsageError("--backup-every takes a time of at least 1s");
  if (keep < 1) throw new UsageError("--backup-keep: 0 would keep no backup; use at least 1");
  const recentBytes = settings.has("backup-recent-bytes") ? settings.count("backup-recent-bytes") : undefined;
  return { directory, everyMs, keep, recentBytes, tokens, restore, required, continuous };
}

function nodeBackupsOf(settings: Settings): Pick<NodeOptions, "backups"> {
  const backups = backupsOf(settings);
  if (backups === undefined) return {};
  const { directory, everyMs = backupDefaults.everyMs, keep, tokens } = backups;
  if (isBucketUrl(directory)) throw new UsageError("--backup-dir takes s3:// only with --auto; name a local directory");
  return { backups: { directory, everyMs, keep, ...(tokens === true && { tokens }) } };
}

function countWithin(settings: Settings, name: string, min: number, max = Number.MAX_SAFE_INTEGER): number {
  const count = settings.count(name);
  if (count >= min && count <= max) return count;
  throw new UsageError(`--${name}: ${count} is not between ${min} and ${max}`);
}
