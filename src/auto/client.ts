/**
 * @module
 * The client that `auto` returns. It authenticates as the instance does: by the secret, by its node certificate, or by
 * the token in its directory.
 */

import { sleep } from "../base/async/timer.ts";
import { NodeAgents } from "../base/tls/node-agents.ts";
import { BalsaClient } from "../client/balsa-client.ts";
import type { CallHooks } from "../client/call/call.ts";
import { internalsOf } from "../client/internals.ts";
import { Batcher } from "../client/transport/batcher.ts";
import { closeIdle, NodeTransport, sendOverHttp } from "../client/transport/node-transport.ts";
import type { Transport } from "../client/transport/transport.ts";
import type { LocalPort } from "../cluster/host/local-port.ts";
import { LocalTransport } from "../cluster/host/local-transport.ts";
import { NodeCredentials } from "../cluster/host/node-credentials.ts";
import type { NodeOptions } from "../cluster/options/options.ts";

interface ClusterSources extends Pick<CallHooks, "successorSource" | "intercept"> {
  /** The token that the processes of a single app share. */
  readonly token?: string | undefined;
  /** Where members were last seen. It is called again when no known member responds. */
  readonly seedSource: () => readonly string[];
  /** The node in this process, while it can serve. */
  readonly localNode: () => LocalNode | undefined;
}

/** A follower learns the leader's time within a heartbeat or two. It never does while the members' clocks disagree. */
const clockWaitMs = 1_000;
const clockRetryMs = 50;

export interface LocalNode {
  /** Its advertised address, as `URL.origin`. */
  readonly origin: string;
  readonly port: LocalPort;
}

export async function makeClusterClient(options: NodeOptions, sources: ClusterSources): Promise<BalsaClient> {
  const { secret, tls } = options;
  const usesFiles = tls !== undefined && tls.mode !== "off";
  const { token, seedSource, successorSource, intercept, localNode } = sources;
  const network = usesFiles ? await certificateTransport(options) : new NodeTransport({}, { secret });
  const transport = new LocalTransport(network, ({ origin }) => {
    const node = localNode();
    return node?.origin === origin ? node.port : undefined;
  });
  const hooks = { seedSource, successorSource, intercept, homeSource: () => localNode()?.origin };
  const client = new BalsaClient({ endpoints: seedSource(), followMembers: true, secret, token }, transport, hooks);
  const waited = new AbortController();
  await sleep(clockWaitMs, undefined, { until: learnClusterTime(client, waited.signal) });
  waited.abort();
  return client;
}

/** The app's first call may have a duration. A failure is left for the app's own calls to report. */
async function learnClusterTime(client: BalsaClient, signal: AbortSignal): Promise<void> {
  const { link } = internalsOf(client);
  while (!signal.aborted) {
    await link.checkClock({ signal });
    if (link.clusterClock.isChecked) return;
    await sleep(clockRetryMs, signal);
  }
}

/** Trusts and presents what a node does in its own requests, and follows renewed files. */
async function certificateTransport(options: NodeOptions): Promise<Transport> {
  const credentials = await NodeCredentials.read({ ...options, log: () => undefined }, { admitsAnyNode: true });
  credentials.watch(() => undefined);
  const agents = new NodeAgents((port) => credentials.of(port), { keepAlive: true });
  const batcher = new Batcher((request) => sendOverHttp(request, agents.agent));
  return {
    protocols: ["https:"],
    request: (request) => batcher.request(request),
    closeIdle: (endpoint, silentSinceMs) => closeIdle(endpoint, agents.agent, silentSinceMs),
    close() {
      batcher.close();
      agents.close();
      credentials.close();
    },
  };
}
