/**
 * @module
 * The entry of the thread that leaves the cluster while the process ends. It reaches its own node and the other
 * instances over HTTP, as the main thread does.
 */

import dns from "node:dns";
import { workerData } from "node:worker_threads";
import { messageOf } from "../../../base/errors/caught.ts";
import type { PortTls, TlsPort } from "../../../base/tls/mode.ts";
import { ManagedMember, unobserved } from "../../join/managed-member.ts";
import { NodeCalls } from "../../join/node-calls.ts";
import { PeerList } from "../discovery.ts";
import { Polls } from "../polls.ts";
import type { ExitThreadData, ExitThreadMessage } from "./exit-thread.ts";
import { type LeaveDependencies, type LeaveOutcome, leave, pollOthers } from "./leave.ts";
import { Siblings } from "./siblings.ts";

const data = workerData as ExitThreadData;

function post(message: ExitThreadMessage): void {
  data.port.postMessage(message);
}

async function handOver(): Promise<LeaveOutcome> {
  const { contact, tls, own, dnsServers } = data;
  if (dnsServers !== null) dns.setServers(dnsServers);
  const credentials = { of: (port: TlsPort): PortTls => tls[port] };
  const addresses = data.polls.map(({ address }) => address);
  const list = new PeerList(data.dns ?? { kind: "list", addresses }, addresses);
  const polls = new Polls(credentials, () => undefined, data.polls);
  const calls = new NodeCalls(credentials, data.nodeToken, data.nodeTokenFile, { keepAlive: true });
  calls.setOwn(contact.own, contact.localToken);
  const stop = new AbortController();
  const member = new ManagedMember(contact.localNode, {
    ...contact,
    calls,
    signal: stop.signal,
    joinUrl: null,
    hasNeverJoined: () => Promise.resolve(false),
    peerUrls: () => list.addresses.map((address) => polls.urlOf(address)),
    expectPeers: () => Promise.resolve(),
    logMessage: () => undefined,
  });
  const node = {
    observation: unobserved,
    isRunning: true,
    async observe(): Promise<void> {
      node.observation = await member.observe();
    },
    leave(signal: AbortSignal): Promise<boolean> {
      const left = member.leave(signal);
      void member.run();
      return left;
    },
  };
  const dependencies: LeaveDependencies = {
    node,
    siblings: new Siblings(data.root),
    poll: () => pollOthers(list, polls, own),
    log: (level, message) => post({ kind: "log", level, message }),
  };
  return await leave(data.departing, dependencies).finally(() => stop.abort());
}

function fail(cause: unknown): void {
  post({ kind: "log", level: "error", message: `${data.departing.nodeId} could not hand over: ${messageOf(cause)}` });
  post({ kind: "done", outcome: "stays" });
}

process.on("uncaughtException", fail);
post({ kind: "started" });
handOver().then((outcome) => post({ kind: "done", outcome }), fail);
