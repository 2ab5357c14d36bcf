/**
 * @module
 * Finds the node of an app that runs alone in the working directory. The files in `.balsa` outlast a killed app and are
 * copied with a project, so the address in them may belong to another program or cluster.
 */

import { relative } from "node:path";
import { InstanceDirectory } from "../../auto/directory.ts";
import { listProjectDirectories } from "../../auto/setup/project-directory.ts";
import { BalsaClient, type ClientOptions } from "../../client/balsa-client.ts";
import { clusterIdHeader } from "../../client/call/known-cluster.ts";
import { NodeTransport } from "../../client/transport/node-transport.ts";
import type { Transport } from "../../client/transport/transport.ts";
import type { Variables } from "../../cluster/options/variables.ts";
import { UsageError } from "../args/resolve.ts";
import { listeningAmong, probeTimeoutMs } from "./listening.ts";
import { OwnerTransport, runningEndpointOf } from "./owner-transport.ts";

/** Undefined if no app runs here, or if one of the default endpoints responds. Throws a UsageError if several run. */
export async function findAloneNode(
  cwd: string,
  env: Variables,
  defaults: readonly string[],
): Promise<AloneNode | undefined> {
  const directories = await listProjectDirectories(cwd, env);
  if (directories.length === 0 || (await listeningAmong(defaults)).length > 0) return undefined;
  const found = await Promise.all(directories.map((directory) => runningNodeOf(directory).catch(() => undefined)));
  const nodes = found.filter((node) => node !== undefined);
  if (nodes.length <= 1) return nodes[0];
  const choices = nodes.map(({ directory, url }) => `${url} for ${relative(cwd, directory)}`);
  throw new UsageError(`several nodes run here; choose one with --endpoints: ${choices.join(", ")}`);
}

export class AloneNode {
  readonly directory: string;
  readonly url: string;
  readonly #clusterId: string;

  constructor(directory: string, url: string, clusterId: string) {
    this.directory = directory;
    this.url = url;
    this.#clusterId = clusterId;
  }

  /** Uses the directory's local token, so it needs no secret. Like `makeLocalClient`, it verifies no certificate. */
  connect(options: Pick<ClientOptions, "timeoutMs" | "roundsMax">): BalsaClient {
    const transport = this.restrict(new OwnerTransport(new NodeTransport({ rejectUnauthorized: false }), this));
    return new BalsaClient({ ...options, endpoints: [this.url] }, transport);
  }

  /** Names the cluster in every request. Another cluster that takes the port during a command then rejects them. */
  restrict(network: Transport): Transport {
    return {
      protocols: network.protocols,
      request: (request) =>
        network.request({ ...request, headers: { [clusterIdHeader]: this.#clusterId, ...request.headers } }),
      close: () => network.close(),
    };
  }
}

/** Rejects or resolves with undefined unless a process has this directory's lock, and its cluster responds. */
async function runningNodeOf(directory: string): Promise<AloneNode | undefined> {
  const endpoint = await runningEndpointOf(directory);
  const clusterId = await new InstanceDirectory(directory).readClusterId();
  if (endpoint === undefined || clusterId === undefined) return undefined;
  const node = new AloneNode(directory, endpoint.url, clusterId);
  await using client = node.connect({ timeoutMs: probeTimeoutMs, roundsMax: 1 });
  return (await client.status(new URL(node.url)))["clusterId"] === clusterId ? node : undefined;
}
