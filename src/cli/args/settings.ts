/**
 * @module
 * Defines every CLI setting: its name, type, default and help.
 */

import { tlsModes } from "../../base/tls/mode.ts";
import { defaults } from "../../cluster/options/defaults.ts";
import { backupDefaults } from "../../cluster/options/options.ts";
import { tokenModes } from "../../cluster/options/token-mode.ts";
import { parseList } from "../../cluster/options/variables.ts";
import type { Setting } from "./setting.ts";

type Define = (name: string, help: string, details?: Omit<Setting, "name" | "type" | "help">) => Setting;

/** Returns a function that defines settings with this type and placeholder. */
function kind(shared: Pick<Setting, "type" | "placeholder">): Define {
  return (name, help, details) => ({ name, help, ...shared, ...details });
}

const address = kind({ type: "string", placeholder: "host:port" });
const bytes = kind({ type: "bytes", placeholder: "bytes" });
const count = kind({ type: "count", placeholder: "n" });
const destination = kind({ type: "destination", placeholder: "destination" });
const directory = kind({ type: "path", placeholder: "directory" });
const duration = kind({ type: "duration", placeholder: "time" });
const file = kind({ type: "path", placeholder: "file" });
const flag = kind({ type: "boolean" });
const list = kind({ type: "list", placeholder: "name" });
const mode = kind({ type: "string", placeholder: "mode" });
const port = kind({ type: "count", placeholder: "port" });
const text = kind({ type: "string", placeholder: "name" });
const urls = kind({ type: "list", placeholder: "url" });

/** A flag or a config file may give the empty prefix, which covers all keys. */
function parsePrefixes(input: unknown): readonly string[] | undefined {
  if (!Array.isArray(input) || !input.includes("")) return parseList(input);
  return parseList(input.filter((prefix) => prefix !== "")) && [""];
}

const logLevel = text("log-level", "log lines of this level and above", {
  placeholder: "level",
  default: "info",
  choices: ["debug", "info", "warn", "error"],
});

const logFormat = text("log-format", "one JSON object per line, or text for people", {
  placeholder: "format",
  defaultText: "pretty on a terminal, else json",
  choices: ["json", "pretty"],
});

const leaseReads = flag(
  "lease-reads",
  "serve level=lease from the leader's clock; set it on all nodes of a cluster or on none",
);

const noUi = flag("no-ui", "do not serve the web console at /ui");

const etcd = address("etcd", "address for etcd's clients, with the TLS and tokens of --http");

export const secretSetting: Setting = file(
  "secret-file",
  "the cluster's secret, for TLS and authentication; the variable BALSA_SECRET can hold the secret itself",
);

export const tlsSettings: readonly Setting[] = [
  ...settingsOf("tls", "clients", "CAs of client certificates, which are optional and grant nothing"),
  ...settingsOf("peer-tls", "other nodes", "CAs of the nodes' certificates"),
];

function settingsOf(prefix: string, audience: string, caHelp: string): readonly Setting[] {
  return [
    mode(prefix, `TLS for ${audience}, or both TLS and plain connections on one port`, {
      choices: tlsModes,
      defaultText: `required with --${prefix}-cert, else off`,
    }),
    file(`${prefix}-cert`, `this node's certificate for ${audience}, as PEM; read again when it is replaced`),
    file(`${prefix}-key`, `the private key of --${prefix}-cert`),
    file(`${prefix}-ca`, caHelp),
  ];
}

/** Skips blank values before the last, such as a wrapper script's unset default. */
function parseJoinUrls(input: unknown): readonly string[] | undefined {
  const values = [input].flat().filter((value, at, { length }) => at === length - 1 || String(value).trim() !== "");
  // Any other comma belongs to a password or a path.
  return parseList(values, /,(?=\s*https?:\/\/)/i);
}

export const serveSettings: readonly Setting[] = [
  text("id", "this node's name", { placeholder: "id" }),
  address("http", "address for clients", { default: "127.0.0.1:8091" }),
  address("raft", "address for other nodes", { default: "127.0.0.1:9091" }),
  etcd,
  directory("data", "this node's own directory; created if missing"),
  flag("bootstrap", "start a new cluster if the directory is empty"),
  urls("join", "join the cluster of the member at this URL (may be repeated)", { parse: parseJoinUrls }),
  flag("learner", "with --join: stay a learner, without a vote"),
  urls(
    "peer",
    "URL of another node; name all, and --bootstrap starts no second cluster; nodes that all moved find each other by it. With --auto: host:port of every instance, or dns:host:port (may be repeated)",
  ),
  text(
    "auto",
    "form or join the cluster of this name with the instances of --peer; replaces --id, --bootstrap and --join",
  ),
  count("expect", "with --auto: the fewest voters, 1, 3 or 5", { defaultText: "3" }),
  duration("drop-after", "with --auto: how long a voter may be silent before it is dropped", { defaultText: "30s" }),
  duration("grace-period", "with --auto: the time between the platform's stop signal and its kill"),
  count("standbys", "with --auto: how many instances beside five voters hold a copy, 0 to 5", { defaultText: "5" }),
  flag("no-found", "with --auto: only join, and never create a cluster"),
  flag("no-heal", "stop when this node's log is damaged or lost, instead of letting the cluster resync it"),
  address("advertise-http", "address for clients, if they cannot use that of --http"),
  address("advertise-raft", "address for other nodes, if they cannot use that of --raft"),
  address("advertise-etcd", "address for etcd's clients, if they cannot use that of --etcd"),
  flag("insecure", "allow addresses outside loopback, without encryption or authentication"),
  secretSetting,
  ...tlsSettings,
  file(
    "etcd-client-ca",
    "--etcd requires a client certificate of these CAs, which grants all its calls; etcd's --trusted-ca-file",
  ),
  list("allowed-host", "a name that clients may use for this node in Host (may be repeated)"),
  list("cors-origin", "a web origin whose pages may send requests (may be repeated)", { placeholder: "origin" }),
  urls("cache-origin", "a folder of an HTTP server that cache groups may load from, ending in / (may be repeated)"),
  mode("tokens", "whether requests may or must have a token", {
    defaultText: "required with a secret, else off",
    choices: tokenModes,
  }),
  file("token-file", "an admin's token for other nodes, to join them without --peer-tls-cert"),
  bytes("value-bytes-max", "the largest value accepted", { defaultText: "1MiB, or 1.5MiB with --etcd" }),
  bytes("history-bytes", "space for old versions of keys", { defaultText: "256MiB, less on a small disk" }),
  bytes("snapshot-log-bytes", "make a snapshot when the log exceeds this", {
    defaultText: "64MiB, more for a larger state",
  }),
  count("tick-ms", "length of a tick; a leader sends heartbeats every tick, or every second one while idle", {
    placeholder: "ms",
    default: defaults.tickMs,
  }),
  count(
    "election-timeout-ticks",
    "without a leader, a node starts an election after a random time between this and twice this",
    { placeholder: "ticks", default: defaults.electionTimeoutTicks },
  ),
  destination(
    "backup-dir",
    "write backups to this directory, on one node; with --auto on every instance, and also to s3://bucket/prefix",
  ),
  duration("backup-every", "with --backup-dir: time between backups", {
    // Not a `default`: with --auto, an interval that is given turns off the backups of each minute.
    defaultText: "1d",
  }),
  count("backup-keep", "with --backup-dir: how many backups to keep, or with --auto how many intervals", {
    default: backupDefaults.keep,
  }),
  bytes(
    "backup-recent-bytes",
    "with --backup-restore and no --backup-every: space for extra backups of the last day; 0 keeps none",
    {
      // Not a `default`, which would count as set without --auto.
      defaultText: "1GiB",
    },
  ),
  flag("backup-tokens", "with --backup-dir: include tokens, but not their secrets", {
    defaultText: "on with --backup-continuous",
  }),
  flag(
    "backup-restore",
    "with --auto and --backup-dir: start a new cluster from the last backup; if given, also from that of a cluster without it, or with another secret",
    { defaultText: "on" },
  ),
  flag("backup-required", "with --backup-restore: if there is no backup, wait for one instead of starting empty"),
  flag("backup-continuous", "with --backup-restore: also upload the changes of each second", { defaultText: "on" }),
  noUi,
  leaseReads,
  logLevel,
  logFormat,
  list(
    "audit-prefix",
    "log who writes keys with this prefix, at any --log-level; set it on all nodes (may be repeated)",
    {
      placeholder: "prefix",
      parse: parsePrefixes,
    },
  ),
  duration("slow-request", "log requests that take longer, with the time of each stage; 0 turns this off", {
    default: defaults.slowRequestMs,
    defaultText: `${defaults.slowRequestMs / 1_000}s`,
  }),
];

/** The settings of `balsa snapshot restore` and `balsa recover`: the node's id and directory. */
export const restoreSettings: readonly Setting[] = serveSettings.filter(({ name }) => name === "id" || name === "data");

/** The setting of `balsa backups`. */
export const destinationSetting: Setting = destination(
  "backup-dir",
  "where the instances save their backups: a directory, or s3://bucket/prefix",
);

export const doctorSettings: readonly Setting[] = serveSettings.filter(({ name }) => name === "data");

export const clusterSettings: readonly Setting[] = [
  count("nodes", "how many nodes, 1 to 9", { default: 3 }),
  directory("data", "directory with a subdirectory for each node", { default: "./data" }),
  port("http-port", "port for clients of the first node; the others follow", { default: 8091 }),
  port("raft-port", "port for other nodes of the first node; the others follow", { default: 9091 }),
  port("etcd-port", "port for etcd's clients of the first node; the others follow"),
  { ...etcd, help: "like --etcd-port, with a host" },
  flag("playground", "let the console kill, pause and partition the nodes; loopback only"),
  noUi,
  leaseReads,
  logLevel,
  logFormat,
];

/** A client's TLS and authentication settings. */
export const accessSettings: readonly Setting[] = [
  secretSetting,
  file("tls-ca", "trust certificates of this CA only"),
  file("tls-cert", "identify yourself by this certificate"),
  file("tls-key", "the private key of --tls-cert, if it is in another file"),
  file("token-file", "send the token in this file; the variable BALSA_TOKEN can hold the token itself"),
];

export const clientSettings: readonly Setting[] = [
  urls("endpoints", "nodes to ask, separated by commas; with a secret, --tls-ca or --tls-cert, https:// is meant", {
    placeholder: "urls",
    default: ["127.0.0.1:8091", "127.0.0.1:8092", "127.0.0.1:8093"],
  }),
  ...accessSettings,
  count("timeout-ms", "how long a request may take, at most 60000", { placeholder: "ms", default: 5000 }),
];

/** One config file may hold the settings of several commands. Each command reads its own. */
export const everySetting: readonly Setting[] = [...serveSettings, ...clusterSettings, ...clientSettings];
