/**
 * @module
 * The work of the thread that leaves the cluster while the process ends. It reaches its own node and the other
 * instances over HTTP, as the main thread does.
 */

import { type LogLine, loggerOf } from "../../base/logger.ts";
import { type PortTls, type TlsPortName } from "../../base/tls/mode.ts";
import { ManagedMember, type MemberContact } from "../../cluster/join/managed-member.ts";
import { NodeCalls } from "../../cluster/join/node-calls.ts";
import { unobserved } from "../../cluster/join/observation.ts";
import { type InterimBackup, saveBeforePassingOn, saveInterimBackup } from "../backups/interim-backup.ts";
import { type DepartingNode } from "../decide/departure.ts";
import { type Poll } from "../decide/types.ts";
import { type DnsSource, PeerList } from "../discovery.ts";
import { type LeaveOutcome } from "../loop/leaving.ts";
import { type OwnProcess } from "../loop/poll-book.ts";
import { Polls } from "../polls.ts";
import type { LeaveLimits } from "./deadlines.ts";
import { type LeaveDependencies, leave, pollOthers } from "./leave.ts";
import { fromPortable, type Portable } from "./portable.ts";
import { Siblings } from "./siblings.ts";
import { withKeepAlive } from "./with-keep-alive.ts";

/** Everything that the hand-over thread knows about the instance. Plain data. */
export interface ExitPlan {
  readonly departing: DepartingNode;
  readonly limits: LeaveLimits;
  /** Null without `restore`, and for a store that only the main thread can use. */
  readonly interim: Portable<InterimBackup> | null;
  readonly contact: MemberContact;
  readonly own: OwnProcess;
  /** One for each listed address. */
  readonly polls: readonly Poll[];
  readonly pollToken: string | undefined;
  /** Set if the thread can read the list again. */
  readonly dns: DnsSource | undefined;
  readonly tls: Readonly<Record<TlsPortName, PortTls>>;
  readonly nodeToken: string | undefined;
  readonly nodeTokenFile: string | undefined;
  readonly root: string;
}

export async function runHandOver(plan: ExitPlan, write: (line: LogLine) => void): Promise<LeaveOutcome> {
  const { contact, tls, own } = plan;
  const interim = plan.interim && fromPortable(plan.interim);
  const credentials = { of: (port: TlsPortName): PortTls => tls[port] };
  const addresses = plan.polls.map(({ address }) => address);
  const list = new PeerList(plan.dns ?? { kind: "list", addresses }, addresses);
  const polls = new Polls(credentials, () => undefined, plan.polls, plan.pollToken);
  const calls = new NodeCalls(credentials, plan.nodeToken, plan.nodeTokenFile, { keepAlive: true });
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
    log: loggerOf(() => undefined),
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
    siblings: new Siblings(plan.root),
    limits: plan.limits,
    saveBackup: async (signal) => {
      if (interim !== null) await saveInterimBackup(interim, signal, dependencies.log);
    },
    saveBeforePassingOn:
      interim === null ? undefined : (msMax) => saveBeforePassingOn(interim, msMax, dependencies.log),
    poll: () => pollOthers(list, polls, own),
    log: loggerOf(write),
  };
  return await withKeepAlive(interim, () => leave(plan.departing, dependencies)).finally(() => stop.abort());
}
