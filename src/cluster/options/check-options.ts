/**
 * @module
 * Validates the options of `startNode` and `startCluster`. An invalid option causes a StartError that names it.
 * Unchecked, `insecure: "false"` would expose a node, and a misspelt `data` would lose a store.
 */

import { isNodeId } from "../../base/address/node-id.ts";
import { StartError } from "../../base/errors/balsa-error.ts";
import { messageOf } from "../../base/errors/caught.ts";
import { containsSecret, parseSecrets } from "../../base/tls/cluster-secret.ts";
import { tlsModes } from "../../base/tls/mode.ts";
import { isObject } from "../../client/call/response.ts";
import { type ClusterOptions, perNodeOptions } from "./cluster-options.ts";
import { nodeLimits } from "./defaults.ts";
import {
  aBoolean,
  aFunction,
  aNumber,
  anAddress,
  anInteger,
  aSignal,
  aUrl,
  describeValue,
  type Expectation,
  fieldsOf,
  folderUrls,
  oneOf,
  rejectOption,
  stringsLike,
  urls,
} from "./expectation.ts";
import { checkNames, suggestOption, warnOnce } from "./option-names.ts";
import { backupEveryMsMin, type StartOptions } from "./options.ts";
import { isCaches } from "./program-caches.ts";
import { tokenModes } from "./token-mode.ts";

type Expectations<Options> = Readonly<Record<keyof Required<Options>, Expectation>>;

const { tickMsMin, tickMsMax, electionTimeoutTicksMin, electionTimeoutTicksMax, valueBytesMaxMax } = nodeLimits;
const beginExamples =
  '{ kind: "bootstrap" }, { kind: "join", url: "http://127.0.0.1:8091", learner: false } or { kind: "continue" }';

const pemSource = oneOf(
  "the path of a PEM file, or what it holds",
  (value) => (typeof value === "string" && value !== "") || ArrayBuffer.isView(value),
);

const nodeExpectations: Expectations<StartOptions> = {
  id: oneOf("1 to 64 of A-Z a-z 0-9 . _ -, and not a name that every object has", isNodeId),
  http: anAddress,
  raft: anAddress,
  etcd: oneOf(
    'host:port, as "127.0.0.1:2379", or true for a free port',
    (value) => typeof value === "boolean" || anAddress(value) === null,
  ),
  data: oneOf('the path of a directory, as "./data"', (value) => typeof value === "string" && value !== ""),
  begin: oneOf(beginExamples, (value) => ["bootstrap", "join", "continue"].includes(String(fieldsOf(value)["kind"]))),
  peers: urls,
  advertiseHttp: anAddress,
  advertiseRaft: anAddress,
  advertiseEtcd: anAddress,
  etcdClientCa: pemSource,
  heal: aBoolean,
  insecure: aBoolean,
  secret: () => null, // See `checkSecret`, whose errors omit the value.
  tls: oneOf('{ cert: "node.pem", key: "node.key" }', isObject),
  peerTls: oneOf('{ cert: "node.pem", key: "node.key", ca: "ca.pem" }', isObject),
  allowedHosts: stringsLike("balsa.example"),
  corsOrigins: stringsLike("https://app.example"),
  ui: aBoolean,
  nodeToken: oneOf("what balsa token create prints", (value) => /^[\x21-\x7e]+$/.test(String(value))),
  tokens: oneOf('"off", "accepted" or "required"', (value) => tokenModes.some((mode) => mode === value)),
  auditPrefixes: stringsLike("config/"),
  cacheOrigins: folderUrls,
  caches: oneOf("{ thumbnails: (key) => valueOf(key) }, or { thumbnails: { load, ttlMs: 60_000 } }", isCaches),
  valueBytesMax: aNumber(0, valueBytesMaxMax),
  tickMs: anInteger(tickMsMin, tickMsMax),
  electionTimeoutTicks: anInteger(electionTimeoutTicksMin, electionTimeoutTicksMax),
  leaseReads: aBoolean,
  preloads: aBoolean,
  historyBytesMax: aNumber(0, Number.POSITIVE_INFINITY),
  snapshotLogBytes: aNumber(0, Number.POSITIVE_INFINITY),
  slowRequestMs: aNumber(0, Number.POSITIVE_INFINITY),
  backups: oneOf('{ directory: "./backups", everyMs: 86_400_000, keep: 7 }', isBackupPlan),
  log: aFunction,
  signal: aSignal,
};

/** Only `join` has fields besides `kind`. */
const joinExpectations: Readonly<Record<string, Expectation>> = {
  kind: () => null,
  url: aUrl,
  fallbackUrls: urls,
  learner: aBoolean,
};

const tlsExpectations: Readonly<Record<string, Expectation>> = {
  cert: pemSource,
  key: pemSource,
  ca: pemSource,
  mode: oneOf(tlsModes.map((mode) => `"${mode}"`).join(" or "), (value) => tlsModes.some((mode) => mode === value)),
};

/** Throws a StartError. Undefined options count as omitted. `names` are the options that `caller` adds. */
export function checkNodeOptions(options: StartOptions, caller = "startNode", names: readonly string[] = []): void {
  requireObject(caller, options, '{ data: "./data" }');
  checkNames(caller, options, [...new Set([...Object.keys(nodeExpectations), ...names])]);
  checkValues("", options, nodeExpectations);
  if (fieldsOf(options.begin)["kind"] === "join") {
    if (fieldsOf(options.begin)["url"] === undefined) rejectOption("begin.url", undefined, aUrl(undefined) ?? "");
    checkValues("begin.", options.begin ?? {}, joinExpectations);
  }
  checkTls("tls", options.tls, ["cert", "key"]);
  checkTls("peerTls", options.peerTls, ["cert", "key", "ca"]);
  checkSecret(options);
  checkEtcdClientCa(options);
  checkData(options);
}

/** Unknown options only cause a warning, and may hold anything. */
export function omitUnknownOptions<Options extends StartOptions>(options: Options): Options {
  const known = Object.entries(options).filter(([name]) => Object.hasOwn(nodeExpectations, name));
  return Object.fromEntries(known) as Options;
}

/** Throws a StartError. Checks that span several node options run when each node starts. */
export function checkClusterOptions(options: ClusterOptions): void {
  requireObject("startCluster", options, "{ nodes: 3 }");
  const names = [...Object.keys(nodeExpectations), "nodes"];
  const directory = Object.keys(options).find((name) => suggestOption(name, names) === "data");
  if (directory !== undefined && fieldsOf(options)[directory] !== undefined) {
    throw new StartError(
      `startCluster does not take ${directory}: its nodes are in a temporary directory that is removed when the cluster ` +
        "closes. Start nodes that keep their data with startNode, each on a directory of its own",
    );
  }
  if (fieldsOf(options)["peerTls"] !== undefined) {
    throw new StartError(
      "startCluster does not take peerTls: each node needs a certificate of its own. Its nodes reach each other on " +
        "loopback; start nodes of several machines with startNode",
    );
  }
  for (const name of perNodeOptions) {
    if (fieldsOf(options)[name] !== undefined)
      warnOnce(`startCluster does not take ${name}: it chooses one for each node`);
  }
  checkNames("startCluster", options, names);
  const { nodes: _, ...shared } = options;
  checkValues("", shared, nodeExpectations);
  checkTls("tls", options.tls, ["cert", "key"]);
  checkSecret(options);
  checkEtcdClientCa(options);
}

function checkSecret(options: Pick<StartOptions, "secret" | "tls" | "peerTls" | "tokens" | "nodeToken">): void {
  const { secret, tokens = "required", nodeToken = "" } = options;
  if (containsSecret(String(nodeToken)))
    throw new StartError("nodeToken holds the cluster's secret, which must never be sent: pass it as secret");
  if (secret === undefined) return;
  try {
    parseSecrets(secret);
  } catch (cause) {
    throw new StartError(messageOf(cause));
  }
  const files = (["tls", "peerTls"] as const).find((name) => options[name] !== undefined);
  if (files !== undefined) throw new StartError(`${files} cannot be used with secret, which provides the certificates`);
  if (tokens !== "required")
    throw new StartError(`tokens is "${tokens}", and a secret always requires authentication: leave tokens out`);
}

function checkEtcdClientCa({ etcdClientCa, etcd = false, tls, secret }: Omit<StartOptions, "log">): void {
  if (etcdClientCa === undefined) return;
  if (etcd === false) throw new StartError("etcdClientCa can only be used with etcd");
  if (secret === undefined && (tls === undefined || tls.mode === "off"))
    throw new StartError("etcdClientCa needs TLS for clients: tls, or secret");
}

/** Rejects unknown names: an ignored option such as `requestCert` would give a false sense of security. */
function checkTls(option: string, tls: object | undefined, requiredNames: readonly string[]): void {
  if (tls === undefined) return;
  const known = Object.keys(tlsExpectations);
  const unknown = Object.keys(tls).find((name) => !known.includes(name) && fieldsOf(tls)[name] !== undefined);
  if (unknown !== undefined) throw new StartError(`${option} does not take ${unknown}: it takes ${known.join(", ")}`);
  checkValues(`${option}.`, tls, tlsExpectations);
  const missing =
    fieldsOf(tls)["mode"] === "off" ? undefined : requiredNames.find((name) => fieldsOf(tls)[name] === undefined);
  if (missing !== undefined) rejectOption(`${option}.${missing}`, undefined, pemSource(undefined) ?? "");
}

/** Reports an explicit `data: undefined`. An unset environment variable would otherwise lose a store silently. */
function checkData(options: StartOptions): void {
  if (options.data !== undefined || !Object.hasOwn(options, "data")) return;
  const temporary = "without a directory, the store is in a temporary one that is removed when the node closes";
  if (options.begin !== undefined) rejectOption("data", undefined, `the path of a directory: ${temporary}`);
  warnOnce(`data is undefined: ${temporary}`);
}

export function requireObject(caller: string, options: unknown, example: string): void {
  if (isObject(options)) return;
  throw new StartError(`${caller} takes its options as an object, as ${example}, not ${describeValue(options)}`);
}

function checkValues(prefix: string, options: object, expectations: Readonly<Record<string, Expectation>>): void {
  for (const [name, value] of Object.entries(options)) {
    const expected = value === undefined ? null : expectations[name]?.(value);
    if (typeof expected === "string") rejectOption(`${prefix}${name}`, value, expected);
  }
}

function isBackupPlan(value: unknown): boolean {
  const { directory, everyMs, keep, tokens } = fieldsOf(value);
  if (tokens !== undefined && typeof tokens !== "boolean") return false;
  const isDirectory = typeof directory === "string" && directory !== "";
  return isDirectory && Number(everyMs) >= backupEveryMsMin && Number.isInteger(keep) && Number(keep) >= 1;
}
