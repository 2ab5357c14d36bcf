/**
 * @module
 * Validates the options of `startNode` and `startCluster`. An invalid option causes a StartError that names it.
 * Unchecked, `insecure: "false"` would expose a node, and a misspelt `data` would lose a store.
 */

import { isNodeId } from "../../base/address/node-id.ts";
import { StartError } from "../../base/errors/balsa-error.ts";
import { messageOf } from "../../base/errors/caught.ts";
import { classOf } from "../../base/errors/format-value.ts";
import { isObject } from "../../base/json/object.ts";
import { containsClusterSecret, parseSecrets } from "../../base/tls/cluster-secret.ts";
import { tlsModes } from "../../base/tls/mode.ts";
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
  checkValues,
  describeValue,
  type Expectation,
  fieldsOf,
  folderUrls,
  isRecord,
  oneOf,
  rejectOption,
  stringsLike,
  urls,
  withNumbers,
} from "./expectation.ts";
import { requireKnown, requireOwn, suggestOption } from "./option-names.ts";
import { type BackupPlan, type Begin, backupEveryMsMin, type StartOptions } from "./options.ts";
import { checkCaches } from "./program-caches.ts";
import { tokenModes } from "./token-mode.ts";
import { isProduction } from "./variables.ts";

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
  nodeToken: oneOf(
    "what balsa token create prints",
    (value) => typeof value === "string" && /^[\x21-\x7e]+$/.test(value),
  ),
  tokens: oneOf('"off", "accepted" or "required"', (value) => tokenModes.some((mode) => mode === value)),
  auditPrefixes: stringsLike("config/"),
  cacheOrigins: folderUrls,
  caches: oneOf("{ thumbnails: (key) => valueOf(key) }, or { thumbnails: { load, ttlMs: 60_000 } }", isRecord),
  valueBytesMax: aNumber(0, valueBytesMaxMax),
  tickMs: anInteger(tickMsMin, tickMsMax),
  electionTimeoutTicks: anInteger(electionTimeoutTicksMin, electionTimeoutTicksMax),
  leaseReads: aBoolean,
  preloads: aBoolean,
  historyBytesMax: aNumber(0, Number.POSITIVE_INFINITY),
  snapshotLogBytes: aNumber(0, Number.POSITIVE_INFINITY),
  slowRequestMs: aNumber(0, Number.POSITIVE_INFINITY),
  backups: oneOf('{ directory: "./backups", everyMs: 86_400_000, keep: 7 }', isObject),
  log: aFunction,
  signal: aSignal,
};

export const nodeOptionNames: readonly string[] = Object.keys(nodeExpectations);

const numberOptions = [
  "valueBytesMax",
  "tickMs",
  "electionTimeoutTicks",
  "historyBytesMax",
  "snapshotLogBytes",
  "slowRequestMs",
] as const;

const backupExpectations: Expectations<BackupPlan> = {
  directory: oneOf('the path of a directory, as "./backups"', (value) => typeof value === "string" && value !== ""),
  everyMs: aNumber(backupEveryMsMin, Number.POSITIVE_INFINITY),
  keep: oneOf("a whole number from 1", (value) => Number.isInteger(value) && Number(value) >= 1),
  tokens: aBoolean,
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

/** Returns the options with each number that was given as text converted. Throws a StartError. */
export function checkNodeOptions(options: StartOptions): StartOptions {
  requireObject("startNode", options, '{ data: "./data" }');
  requireKnown("startNode", options, nodeOptionNames);
  requireOwn("startNode", options, nodeOptionNames);
  const checked = checkNodeValues(options);
  checkData(options);
  return checked;
}

/** Like `checkNodeOptions`, for options whose names are checked. */
export function checkNodeValues<Options extends Omit<StartOptions, "log">>(given: Options): Options {
  const options = withNumbers(given, numberOptions);
  checkValues("", options, nodeExpectations);
  if (options.begin !== undefined) checkBegin(options.begin);
  if (options.caches !== undefined) checkCaches(options.caches);
  checkTls("tls", options.tls, ["cert", "key"]);
  checkTls("peerTls", options.peerTls, ["cert", "key", "ca"]);
  checkSecret(options);
  checkEtcdClientCa(options);
  if (options.backups === undefined) return options;
  const backups = withNumbers(options.backups, ["everyMs", "keep"]);
  checkFields("backups", backups, backupExpectations, ["directory", "everyMs", "keep"]);
  return { ...options, backups };
}

/** Like `checkNodeOptions`. Checks that span several node options run when each node starts. */
export function checkClusterOptions(options: ClusterOptions): ClusterOptions {
  requireObject("startCluster", options, "{ nodes: 3 }");
  const given = Object.keys(options).filter((name) => fieldsOf(options)[name] !== undefined);
  const directory = given.find((name) => suggestOption(name, [...nodeOptionNames, "nodes"]) === "data");
  if (directory !== undefined) {
    throw new StartError(
      `startCluster does not take ${directory}: its nodes are in a temporary directory that is removed when the cluster ` +
        "closes. Start nodes that keep their data with startNode, each on a directory of its own",
    );
  }
  if (given.includes("peerTls")) {
    throw new StartError(
      "startCluster does not take peerTls: each node needs a certificate of its own. Its nodes reach each other on " +
        "loopback; start nodes of several machines with startNode",
    );
  }
  const perNode = perNodeOptions.find((name) => given.includes(name));
  if (perNode !== undefined)
    throw new StartError(`startCluster does not take ${perNode}: it chooses one for each node`);
  const rejected: readonly string[] = [...perNodeOptions, "data", "peerTls"];
  requireKnown("startCluster", options, ["nodes", ...nodeOptionNames.filter((name) => !rejected.includes(name))]);
  requireOwn("startCluster", options, ["nodes", ...nodeOptionNames]);
  return checkNodeValues(withNumbers(options, ["nodes"]));
}

function checkBegin(begin: Begin): void {
  if (begin.kind === "join") checkFields("begin", begin, joinExpectations, ["url"]);
  else requireKnown(`begin with kind "${begin.kind}"`, begin, ["kind"]);
}

function checkSecret(options: Pick<StartOptions, "secret" | "tls" | "peerTls" | "tokens" | "nodeToken">): void {
  const { secret, tokens = "required", nodeToken = "" } = options;
  if (containsClusterSecret(String(nodeToken)))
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

function checkTls(option: string, tls: object | undefined, required: readonly string[]): void {
  if (tls !== undefined) checkFields(option, tls, tlsExpectations, fieldsOf(tls)["mode"] === "off" ? [] : required);
}

function checkFields(
  option: string,
  fields: object,
  expectations: Readonly<Record<string, Expectation>>,
  required: readonly string[],
): void {
  requireKnown(option, fields, Object.keys(expectations));
  checkValues(`${option}.`, fields, expectations);
  const missing = required.find((name) => fieldsOf(fields)[name] === undefined);
  if (missing !== undefined) rejectOption(`${option}.${missing}`, undefined, expectations[missing]?.(undefined) ?? "");
}

/** Rejects an explicit `data: undefined` where the store is meant to last. An unset variable would otherwise lose it. */
function checkData(options: StartOptions): void {
  if (options.data !== undefined || !Object.hasOwn(options, "data")) return;
  if (options.begin === undefined && !isProduction(process.env)) return;
  const temporary = "without a directory, the store is in a temporary one that is removed when the node closes";
  rejectOption("data", undefined, `the path of a directory: ${temporary}`);
}

/** Also rejects a promise and a map, which would count as no options. */
export function requireObject(caller: string, options: unknown, example: string): void {
  if (isRecord(options)) return;
  const given = isObject(options) ? `a ${classOf(options)}` : describeValue(options);
  throw new StartError(`${caller} takes its options as an object, as ${example}, not ${given}`);
}
