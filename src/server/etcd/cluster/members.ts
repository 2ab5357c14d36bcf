/**
 * @module
 * MemberList and MoveLeader.
 */

import { etcdError } from "../errors.ts";
import type { Handlers } from "../methods.ts";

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
