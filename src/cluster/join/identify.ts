/**
 * @module
 * Determines a node's identity. It is read from the data directory, or created and written there before any other data.
 */

import { randomBytes } from "node:crypto";
import { StartError } from "../../base/errors/balsa-error.ts";
import {
  type Beginning,
  type DataDirectory,
  type DirectoryIdentity,
  newIncarnation,
  writeIdentity,
} from "../../storage/directory/data-directory.ts";
import { addressesOf } from "../options/addresses.ts";
import type { Words } from "../options/option-names.ts";
import type { NodeOptions } from "../options/options.ts";
import { clusterIdAt } from "./join.ts";
import type { NodeCalls, NodePlace } from "./node-calls.ts";
import { findCluster, placeIn, refusalOf } from "./other-cluster.ts";

/**
 * An empty directory bootstraps a cluster only on request: otherwise a wiped disk would start a second cluster beside
 * the first. Throws a StartError with advice.
 */
export async function identify(
  directory: DataDirectory,
  options: NodeOptions,
  words: Words,
  calls: NodeCalls,
): Promise<DirectoryIdentity> {
  if (directory.identity !== null) return directory.identity;
  const begin = await unlessInCluster(beginningOf(options, words), options, words, calls);
  const clusterId =
    begin.kind === "bootstrap" ? randomBytes(16).toString("hex") : await clusterOf(begin.url, options, calls);
  const identity = { nodeId: options.id, clusterId, incarnation: newIncarnation(), begin };
  await writeIdentity(directory, identity);
  return identity;
}

/**
 * Turns a bootstrap into a join if an existing cluster lists this node at the same addresses: the node has lost its
 * directory. Throws a StartError for any other existing cluster, or if `heal` is off.
 */
async function unlessInCluster(
  begin: Beginning,
  options: NodeOptions,
  words: Words,
  calls: NodeCalls,
): Promise<Beginning> {
  const found = begin.kind === "bootstrap" ? await findCluster(calls, knownPlaces(options), null) : null;
  if (found === null) return begin;
  const { httpAdvertise: httpAddr, raftAdvertise: raftAddr } = addressesOf(options);
  const place = options.heal ? placeIn(found, { id: options.id, httpAddr, raftAddr }) : null;
  if (place === null) throw refusalOf(options.id, found, words);
  const message = `${options.id} is a member of the cluster at ${found.url}, and its directory is empty: it joins again`;
  options.log({ level: "warn", actor: "main", message, fields: {} });
  return place;
}

async function clusterOf(url: string, { log, signal }: NodeOptions, calls: NodeCalls): Promise<string> {
  const say = (message: string): void => log({ level: "info", actor: "main", message, fields: {} });
  return await clusterIdAt(calls, url, say, signal);
}

/**
 * Where an existing cluster might respond: the peers, and the advertised address, on which this node does not listen
 * yet.
 */
function knownPlaces({ peers = [], advertiseHttp }: NodeOptions): readonly NodePlace[] {
  return advertiseHttp === undefined ? peers : [...peers, advertiseHttp];
}

function beginningOf({ begin, data }: NodeOptions, words: Words): Beginning {
  switch (begin.kind) {
    case "bootstrap":
      return begin;
    case "join":
      // Plain JavaScript may omit `learner`.
      return { kind: "join", url: begin.url.replace(/\/+$/, ""), learner: begin.learner === true };
    case "continue":
      throw new StartError(
        `${data} is empty, and this node was not told how to begin: say ${words.bootstrap} to start a new cluster with ` +
          `this node alone, or ${words.join("http://127.0.0.1:8091")} to become a member of the cluster at that URL`,
      );
  }
}
