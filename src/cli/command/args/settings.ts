/**
 * @module
 * Defines every CLI setting: its name, type, default and help.
 */

import { tlsModes } from "../../../base/tls/mode.ts";
import { defaults } from "../../../cluster/options/defaults.ts";
import { backupDefaults } from "../../../cluster/options/options.ts";
import { tokenModes } from "../../../cluster/options/token-mode.ts";
import type { Setting } from "./setting.ts";

const logLevel: Setting = {
  name: "log-level",
  type: "string",
  placeholder: "level",
  default: "info",
  choices: ["debug", "info", "warn", "error"],
  help: "log lines of this level and above",
};

const logFormat: Setting = {
  name: "log-format",
  type: "string",
  placeholder: "format",
  defaultText: "pretty on a terminal, else json",
  choices: ["json", "pretty"],
  help: "one JSON object per line, or text for people",
};

const leaseReads: Setting = {
  name: "lease-reads",
  type: "boolean",
  help: "serve level=lease from the leader's clock; set it on all nodes of a cluster or on none",
};

const noUi: Setting = { name: "no-ui", type: "boolean", help: "do not serve the web console at /ui" };

const etcd: Setting = {
  name: "etcd",
  type: "string",
  placeholder: "host:port",
  help: "address for etcd's clients, with the TLS and tokens of --http",
};

export const secretSetting: Setting = {
  name: "secret-file",
  type: "path",
  placeholder: "file",
  help: "the cluster's secret, for TLS and authentication; the variable BALSA_SECRET can hold the secret itself",
};

export const tlsSettings: readonly Setting[] = [
  ...settingsOf("tls", "clients", "CAs of client certificates, which are optional and grant nothing"),
  ...settingsOf("peer-tls", "other nodes", "CAs of the nodes' certificates"),
];

function settingsOf(port: string, audience: string, caHelp: string): readonly Setting[] {
  return [
    {
      name: port,
      type: "string",
      placeholder: "mode",
      choices: tlsModes,
      defaultText: `required with --${port}-cert, else off`,
      help: `TLS for ${audience}, or both TLS and plain connections on one port`,
    },
    {
      name: `${port}-cert`,
      type: "path",
      placeholder: "file",
      help: `this node's certificate for ${audience}, as PEM; read again when it is replaced`,
    },
    { name: `${port}-key`, type: "path", placeholder: "file", help: `the private key of --${port}-cert` },
    { name: `${port}-ca`, type: "path", placeholder: "file", help: caHelp },
  ];
}

export const serveSettings: readonly Setting[] = [
  { name: "id", type: "string", placeholder: "id", help: "this node's name" },
  {
    name: "http",
    type: "string",
    placeholder: "host:port",
    default: "127.0.0.1:8091",
    help: "address for clients",
  },
  {
    name: "raft",
    type: "string",
    placeholder: "host:port",
    default: "127.0.0.1:9091",
    help: "address for other nodes",
  },
  etcd,
  {
    name: "data",
    type: "path",
    placeholder: "directory",
    help: "this node's own directory; created if missing",
  },
  {
    name: "bootstrap",
    type: "boolean",
    help: "start a new cluster if the directory is empty",
  },
  {
    name: "join",
    type: "list",
    // Any other comma belongs to a password or a path.
    separator: /,(?=\s*https?:\/\/)/i,
    placeholder: "url",
    help: "join the cluster of the member at this URL (may be repeated)",
  },
  {
    name: "learner",
    type: "boolean",
    help: "with --join: stay a learner, without a vote",
  },
  {
    name: "peer",
    type: "list",
    placeholder: "url",
    help: "URL of another node; name all, and --bootstrap starts no second cluster; nodes that all moved find each other by it. With --auto: host:port of every instance, or dns:host:port (may be repeated)",
  },
  {
    name: "auto",
    type: "string",
    placeholder: "name",
    help: "form or join the cluster of this name with the instances of --peer; replaces --id, --bootstrap and --join",
  },
  {
    name: "expect",
    type: "count",
    placeholder: "n",
    defaultText: "3",
    help: "with --auto: the fewest voters, 1, 3 or 5",
  },
  {
    name: "drop-after",
    type: "duration",
    placeholder: "time",
    defaultText: "30s",
    help: "with --auto: how long a voter may be silent before it is dropped",
  },
  {
    name: "grace-period",
    type: "duration",
    placeholder: "time",
    help: "with --auto: the time between the platform's stop signal and its kill",
  },
  {
    name: "standbys",
    type: "count",
    placeholder: "n",
    defaultText: "5",
    help: "with --auto: how many instances beside five voters hold a copy, 0 to 5",
  },
  { name: "no-found", type: "boolean", help: "with --auto: only join, and never create a cluster" },
  {
    name: "no-heal",
    type: "boolean",
    help: "stop when this node's log is damaged or lost, instead of letting the cluster resync it",
  },
  {
    name: "advertise-http",
    type: "string",
    placeholder: "host:port",
    help: "address for clients, if they cannot use that of --http",
  },
  {
    name: "advertise-raft",
    type: "string",
    placeholder: "host:port",
    help: "address for other nodes, if they cannot use that of --raft",
  },
  {
    name: "advertise-etcd",
    type: "string",
    placeholder: "host:port",
    help: "address for etcd's clients, if they cannot use that of --etcd",
  },
  {
    name: "insecure",
    type: "boolean",
    help: "allow addresses outside loopback, without encryption or authentication",
  },
  secretSetting,
  ...tlsSettings,
  {
    name: "etcd-client-ca",
    type: "path",
    placeholder: "file",
    help: "--etcd requires a client certificate of these CAs, which grants all its calls; etcd's --trusted-ca-file",
  },
  {
    name: "allowed-host",
    type: "list",
    placeholder: "name",
    help: "a name that clients may use for this node in Host (may be repeated)",
  },
  {
    name: "cors-origin",
    type: "list",
    placeholder: "origin",
    help: "a web origin whose pages may send requests (may be repeated)",
  },
  {
    name: "cache-origin",
    type: "list",
    placeholder: "url",
    help: "a folder of an HTTP server that cache groups may load from, ending in / (may be repeated)",
  },
  {
    name: "tokens",
    type: "string",
    placeholder: "mode",
    defaultText: "required with a secret, else off",
    choices: tokenModes,
    help: "whether requests may or must have a token",
  },
  {
    name: "token-file",
    type: "path",
    placeholder: "file",
    help: "an admin's token for other nodes, to join them without --peer-tls-cert",
  },
  {
    name: "value-bytes-max",
    type: "bytes",
    placeholder: "bytes",
    defaultText: "1MiB, or 1.5MiB with --etcd",
    help: "the largest value accepted",
  },
  {
    name: "history-bytes",
    type: "bytes",
    placeholder: "bytes",
    defaultText: "256MiB, less on a small disk",
    help: "space for old versions of keys",
  },
  {
    name: "snapshot-log-bytes",
    type: "bytes",
    placeholder: "bytes",
    defaultText: "64MiB, more for a larger state",
    help: "make a snapshot when the log exceeds this",
  },
  {
    name: "tick-ms",
    type: "count",
    placeholder: "ms",
    default: defaults.tickMs,
    help: "length of a tick; a leader sends heartbeats every tick, or every second one while idle",
  },
  {
    name: "election-timeout-ticks",
    type: "count",
    placeholder: "ticks",
    default: defaults.electionTimeoutTicks,
    help: "without a leader, a node starts an election after a random time between this and twice this",
  },
  {
    name: "backup-dir",
    type: "destination",
    placeholder: "destination",
    help: "write backups to this directory, on one node; with --auto on every instance, and also to s3://bucket/prefix",
  },
  {
    name: "backup-every",
    type: "duration",
    placeholder: "time",
    // Not a `default`: with --auto, an interval that is given turns off the backups of each minute.
    defaultText: "1d",
    help: "with --backup-dir: time between backups",
  },
  {
    name: "backup-keep",
    type: "count",
    placeholder: "n",
    default: backupDefaults.keep,
    help: "with --backup-dir: how many backups to keep, or with --auto how many intervals",
  },
  {
    name: "backup-recent-bytes",
    type: "bytes",
    placeholder: "bytes",
    // Not a `default`, which would count as set without --auto.
    defaultText: "1GiB",
    help: "with --backup-restore and no --backup-every: space for extra backups of the last day; 0 keeps none",
  },
  { name: "backup-tokens", type: "boolean", help: "with --backup-dir: include tokens, but not their secrets" },
  {
    name: "backup-restore",
    type: "boolean",
    help: "with --auto and --backup-dir: start a new cluster from the last backup",
  },
  {
    name: "backup-required",
    type: "boolean",
    help: "with --backup-restore: if there is no backup, wait for one instead of starting empty",
  },
  noUi,
  leaseReads,
  logLevel,
  logFormat,
  {
    name: "slow-request",
    type: "duration",
    placeholder: "time",
    default: defaults.slowRequestMs,
    help: "log requests that take longer, with the time of each stage; 0 turns this off",
  },
];

/** The settings of `balsa snapshot restore` and `balsa recover`: the node's id and directory. */
export const restoreSettings: readonly Setting[] = serveSettings.filter(({ name }) => name === "id" || name === "data");

/** The setting of `balsa backups`. */
export const destinationSetting: Setting = {
  name: "backup-dir",
  type: "destination",
  placeholder: "destination",
  help: "where the instances save their backups: a directory, or s3://bucket/prefix",
};

export const doctorSettings: readonly Setting[] = serveSettings.filter(({ name }) => name === "data");

export const clusterSettings: readonly Setting[] = [
  {
    name: "nodes",
    type: "count",
    placeholder: "n",
    default: 3,
    help: "how many nodes, 1 to 9",
  },
  {
    name: "data",
    type: "path",
    placeholder: "directory",
    default: "./data",
    help: "directory with a subdirectory for each node",
  },
  {
    name: "http-port",
    type: "count",
    placeholder: "port",
    default: 8091,
    help: "port for clients of the first node; the others follow",
  },
  {
    name: "raft-port",
    type: "count",
    placeholder: "port",
    default: 9091,
    help: "port for other nodes of the first node; the others follow",
  },
  {
    name: "etcd-port",
    type: "count",
    placeholder: "port",
    help: "port for etcd's clients of the first node; the others follow",
  },
  { ...etcd, help: "like --etcd-port, with a host" },
  { name: "playground", type: "boolean", help: "let the console kill, pause and partition the nodes; loopback only" },
  noUi,
  leaseReads,
  logLevel,
  logFormat,
];

/** A client's TLS and authentication settings. */
export const accessSettings: readonly Setting[] = [
  secretSetting,
  {
    name: "tls-ca",
    type: "path",
    placeholder: "file",
    help: "trust certificates of this CA only",
  },
  {
    name: "tls-cert",
    type: "path",
    placeholder: "file",
    help: "identify yourself by this certificate",
  },
  {
    name: "tls-key",
    type: "path",
    placeholder: "file",
    help: "the private key of --tls-cert, if it is in another file",
  },
  {
    name: "token-file",
    type: "path",
    placeholder: "file",
    help: "send the token in this file; the variable BALSA_TOKEN can hold the token itself",
  },
];

export const clientSettings: readonly Setting[] = [
  {
    name: "endpoints",
    type: "list",
    placeholder: "urls",
    default: ["127.0.0.1:8091", "127.0.0.1:8092", "127.0.0.1:8093"],
    help: "nodes to ask, separated by commas; with a secret, --tls-ca or --tls-cert, https:// is meant",
  },
  ...accessSettings,
  {
    name: "timeout-ms",
    type: "count",
    placeholder: "ms",
    default: 5000,
    help: "how long a request may take, at most 60000",
  },
];

/** One config file may hold the settings of several commands. Each command reads its own. */
export const everySetting: readonly Setting[] = [...serveSettings, ...clusterSettings, ...clientSettings];
