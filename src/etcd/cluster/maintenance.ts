/**
 * @module
 * The Maintenance and Cluster services, and the pages for probes.
 */

import { ReadViewClosedError } from "../../kv/state-view.ts";
import { type BackupReader, backupMsMax, type MemberAlarm } from "../../server/service/maintenance.ts";
import { linearizable } from "../../server/service/reads.ts";
import { withTrailer } from "../../storage/backup/trailer.ts";
import type { EtcdContext } from "../context.ts";
import { EtcdError, etcdError } from "../errors.ts";
import { sendPaced } from "../flow-control.ts";
import type { Handlers, StreamCall } from "../methods.ts";
import { enums } from "../schema/table.ts";

/**
 * The version of etcd whose API is served. Clients choose features by it, and some accept only digits. Keep it current:
 * kubeadm has a minimum, and the Go client can reject all but its own minor version and the one before.
 */
const version = { etcdserver: "3.6.8", etcdcluster: "3.6.0" } as const;

const alarmNames = { "storage-full": "NOSPACE", "state-mismatch": "CORRUPT" } as const;

export const maintenanceHandlers: Handlers = {
  Status(context, call) {
    const { maintenance } = context.service;
    maintenance.summary(call, (summary) => {
      const { leaderId, stateBytes } = summary;
      const alarms = maintenance.alarms().map((alarm) => alarmText(context, alarm));
      call.request.respond({
        header: context.header(summary.revision),
        version: version.etcdserver,
        dbSize: stateBytes,
        dbSizeInUse: stateBytes,
        leader: leaderId === null ? 0 : context.memberId(leaderId),
        raftIndex: summary.commitIndex,
        raftTerm: context.service.term,
        raftAppliedIndex: summary.appliedIndex,
        errors: leaderId === null ? ["etcdserver: no leader", ...alarms] : alarms,
        isLearner: summary.isLearner,
      });
    });
  },

  Alarm(context, call, { action, memberId, alarm: type }) {
    const { maintenance } = context.service;
    const isListing = action === enums.AlarmAction.GET;
    if (!isListing) call.authorize({ kind: "admin" });
    maintenance.summary(call, ({ revision }) => {
      const alarms = maintenance
        .alarms()
        .map(({ nodeId, kind }) => ({ memberId: context.memberId(nodeId), alarm: enums.AlarmType[alarmNames[kind]] }))
        .filter(({ alarm }) => type === enums.AlarmType.NONE || alarm === type);
      const isCleared = action === enums.AlarmAction.DEACTIVATE && !alarms.some((each) => each.memberId === memberId);
      if (!isListing && !isCleared)
        throw new EtcdError("unimplemented", "balsa: alarms start and end with their cause. Run: balsa status");
      call.request.respond({ header: context.header(revision), alarms: isListing ? alarms : [] });
    });
  },

  HashKV(context, call, request) {
    context.service.maintenance.hash(call, request.revision > 0 ? request.revision : undefined, (result) => {
      if (result.hash === null) throw etcdError(result.revision < request.revision ? "futureRevision" : "compacted");
      const compactRevision = result.compactedRevision === 0 ? -1 : result.compactedRevision;
      call.request.respond({ header: context.header(result.revision), hash: result.hash, compactRevision });
    });
  },

  Hash(context, call) {
    context.service.maintenance.hash(call, undefined, ({ revision, hash }) =>
      call.request.respond({ header: context.header(revision), hash: hash ?? 0 }),
    );
  },

  /** There is nothing to start: the store reclaims disk space by itself. */
  Defragment(context, call) {
    call.authorize({ kind: "admin" });
    context.service.maintenance.summary(call, ({ revision }) =>
      call.request.respond({ header: context.header(revision) }),
    );
  },

  "/version": (_, page) => page.respond(200, version),

  "/health"(context, page, query) {
    const reason = whyUnhealthy(context, query);
    page.respond(reason === "" ? 200 : 503, { health: String(reason === ""), reason });
  },

  "/livez"({ service }, page) {
    const hung = service.maintenance.hungActors();
    page.respond(hung.length === 0 ? 200 : 503, hung.map((name) => `[-]${name} failed\n`).join("") || "ok\n");
  },

  "/readyz"({ service }, page) {
    const failed = service.maintenance.readiness().filter(({ ok }) => !ok);
    page.respond(failed.length === 0 ? 200 : 503, failed.map(({ name }) => `[-]${name} failed\n`).join("") || "ok\n");
  },
};

/** As etcd prints an alarm. */
function alarmText(context: EtcdContext, { nodeId, kind }: MemberAlarm): string {
  return `memberID:${context.memberId(nodeId)} alarm:${alarmNames[kind]} `;
}

/** Empty if the node is healthy. With `serializable=true`, it needs no leader. `exclude` names alarms to ignore. */
function whyUnhealthy({ service }: EtcdContext, query: URLSearchParams): string {
  const alarm = service.maintenance
    .alarms()
    .map(({ kind }) => alarmNames[kind])
    .find((name) => !query.getAll("exclude").includes(name));
  if (alarm !== undefined) return `ALARM ${alarm}`;
  const isLocal = query.get("serializable") === "true";
  const failed = service.maintenance
    .readiness()
    .find(({ name, ok }) => !ok && (!isLocal || name === "running" || name === "state"));
  if (failed === undefined) return "";
  return failed.name === "leader" ? "RAFT NO LEADER" : `NOT READY: ${failed.name}`;
}

// MemberList and MoveLeader.

export const memberHandlers: Handlers = {
  MemberList(context, call, { linearizable }) {
    context.service.members.directory(call, { linearizable }, (members, revision) => {
      call.request.respond({
        header: context.header(revision),
        members: members.map(({ id, role, peerUrl, clientUrl }) => ({
          id: context.memberId(id),
          name: id,
          peerUrls: peerUrl === undefined ? [] : [peerUrl],
          clientUrls: clientUrl === undefined ? [] : [clientUrl],
          isLearner: role === "learner",
        })),
      });
    });
  },

  /** As in etcd, only the leader takes this request. */
  MoveLeader(context, call, { targetId }) {
    const { members, maintenance } = context.service;
    call.request.audit = { to: targetId.toString(16) };
    call.authorize({ kind: "admin" });
    maintenance.summary(call, ({ isLeader, voters, revision }) => {
      if (!isLeader) throw etcdError("notLeader");
      const to = voters.find((id) => context.memberId(id) === targetId);
      if (to === undefined) throw etcdError("badLeaderTransferee");
      call.request.audit = { to };
      members.transfer(call, to, () => call.request.respond({ header: context.header(revision) }));
    });
  },
};

// `Maintenance.Snapshot`: streams a backup in Balsa's format, with the trailer that etcdctl checks.

/** As in etcd. A block of the backup can exceed what clients accept in one message. */
const blobBytesMax = 32 * 1024;

type Stream = StreamCall<"Snapshot">["request"];

export const snapshotHandlers: Handlers = {
  Snapshot(context, call) {
    const stream = call.request;
    call.precheck("admin");
    stream.audit = {};
    context.service.maintenance.backup(call, { level: linearizable, withTokens: false }, async (reader) => {
      stream.audit = { revision: reader.revision };
      try {
        await sendBackup(context, stream, reader);
      } catch (error) {
        // The service would start again, but the client already has a part.
        if (!(error instanceof ReadViewClosedError)) throw error;
        throw new EtcdError("unavailable", "balsa: the state of this node was replaced during the backup; try again");
      }
    });
  },
};

/** The size is not known in advance. So `remainingBytes` counts only the next blob, and is 0 only in the last message. */
async function sendBackup(context: EtcdContext, stream: Stream, { revision, pieces }: BackupReader): Promise<void> {
  const { clock } = context.service;
  const header = context.header(revision);
  const untilMs = clock.monotonic() + backupMsMax;
  let blob: Buffer | undefined;
  for await (const piece of withTrailer(pieces)) {
    for (let at = 0; at < piece.length; at += blobBytesMax) {
      const next = piece.subarray(at, at + blobBytesMax);
      if (blob !== undefined) await sendPaced(stream, { header, remainingBytes: next.length, blob }, clock);
      if (!stream.isOpen) return;
      if (clock.monotonic() > untilMs) throw new EtcdError("deadlineExceeded", "balsa: a backup may take two hours");
      blob = next;
    }
  }
  stream.send({ header, blob });
  stream.end();
}
