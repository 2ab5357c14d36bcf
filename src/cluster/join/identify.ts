/**
 * @module
 * Determines a node's identity. It is read from the data directory, or created and written there before any other data.
 */

import { randomBytes } from "node:crypto";
import { StartError } from "../../base/errors/balsa-error.ts";
import { loggerOf } from "../../base/logger.ts";
import {
  type DataDirectory,
  type DirectoryIdentity,
  type NodeOrigin,
  newIncarnation,
  writeIdentity,
} from "../../storage/directory/data-directory.ts";
import { addressesOf } from "../options/addresses.ts";
import type { OptionSyntax } from "../options/option-names.ts";
import type { NodeOptions } from "../options/options.ts";
import { findSeed, seedUrlsOf } from "./join.ts";
import type { NodeCalls } from "./node-calls.ts";
import { existingClusterError, findCluster, rejoinPlan } from "./other-cluster.ts";

/**
 * An empty directory bootstraps a cluster only on request: otherwise a wiped disk would start a second cluster beside
 * the first. Throws a StartError with advice. `given` is the identity for an empty directory, if the caller has one.
 */
export async function identify(
  directory: DataDirectory,
  options: NodeOptions,
  syntax: OptionSyntax,
  calls: NodeCalls,
  given?: Omit<DirectoryIdentity, "nodeId">,
): Promise<DirectoryIdentity> {
  if (directory.identity !== null) return directory.identity;
  const identity = { nodeId: options.id, ...(given ?? (await newIdentity(options, syntax, calls))) };
  await writeIdentity(directory, identity);
  return identity;
}

async function newIdentity(
  options: NodeOptions,
  syntax: OptionSyntax,
  calls: NodeCalls,
): Promise<Omit<DirectoryIdentity, "nodeId">> {
  const begin = await rejoinIfMember(beginningOf(options, syntax), options, syntax, calls);
  const incarnation = newIncarnation();
  if (begin.kind !== "join") return { clusterId: randomBytes(16).toString("hex"), incarnation, begin };
  const log = loggerOf(options.log);
  const urls = seedUrlsOf(begin);
  const { url, clusterId } = await findSeed(calls, urls, log.info, options.signal);
  if (url !== urls[0]) {
    log.warn(
      `joining cluster ${clusterId} through ${url}, because ${urls[0]} failed. ` +
        "Check that all URLs to join belong to one cluster",
    );
  }
  // Plain JavaScript may omit `learner`.
  return { clusterId, incarnation, begin: { kind: "join", url, learner: begin.learner === true } };
}

/**
 * Turns a bootstrap into a join if an existing cluster lists this node at the same addresses: the node has lost its
 * directory. Throws a StartError for any other existing cluster, or if `heal` is off.
 */
async function rejoinIfMember(
  begin: NodeOrigin,
  options: NodeOptions,
  syntax: OptionSyntax,
  calls: NodeCalls,
): Promise<NodeOrigin> {
  const { peers = [], advertiseHttp } = options;
  // An existing cluster may also respond at the advertised address, on which this node does not listen yet.
  const endpoints = advertiseHttp === undefined ? peers : [...peers, advertiseHttp];
  const found = begin.kind === "bootstrap" ? await findCluster(calls, endpoints, null) : null;
  if (found === null) return begin;
  const { httpAdvertise: httpAddr, raftAdvertise: raftAddr } = addressesOf(options);
  const rejoin = options.heal ? rejoinPlan(found, { id: options.id, httpAddr, raftAddr }) : null;
  if (rejoin === null) throw existingClusterError(options.id, found, syntax);
  const message = `${options.id} is a member of the cluster at ${found.url}, and its directory is empty: it joins again`;
  loggerOf(options.log).warn(message);
  return rejoin;
}

function beginningOf({ begin, data }: NodeOptions, syntax: OptionSyntax): NodeOrigin {
  if (begin.kind !== "continue") return begin;
  throw new StartError(
    `${data} is empty, and this node was not told how to begin: say ${syntax.bootstrap} to start a new cluster with ` +
      `this node alone, or ${syntax.join("http://127.0.0.1:8091")} to become a member of the cluster at that URL`,
  );
}
