/**
 * @module
 * Lists, adds, promotes and removes members, and transfers leadership.
 */

import { createContext, type VNode } from "preact";
import { useContext, useState } from "preact/hooks";
import type { ListedMember, MemberRole } from "../../../client/api/members.ts";
import { usePoll, useSession } from "../../api/index.ts";
import {
  Badge,
  Button,
  Card,
  type Column,
  Field,
  formatCount,
  Notice,
  Select,
  Table,
  WhenLoaded,
} from "../../ui/index.ts";
import { type AdminChanges, ChangeButton, useChanges } from "./change.tsx";
import { encodePathSegment } from "./model/paths.ts";
import { describeQuorum, type VoterHealth } from "./model/quorum.ts";

/** Longer than the 30 s after which a node responds to a membership change. */
const timeoutMs = 35_000;

/** The API omits `joining` where it is false. */
type Member = Omit<ListedMember, "joining"> & {
  readonly joining?: boolean;
  readonly standby?: boolean;
  readonly leaving?: boolean;
};

interface MemberProps {
  readonly changes: AdminChanges;
  readonly member: Member;
}

/** A context, so that an open dialog follows the voters' health. */
const VotersContext = createContext<readonly VoterHealth[]>([]);

const columns: readonly Column<Member>[] = [
  { header: "Member", cell: ({ id }) => <strong class="name">{id}</strong> },
  { header: "Role", cell: (member) => <Role member={member} /> },
  { header: "Health", cell: (member) => <Health member={member} /> },
  { header: "HTTP address", optional: true, cell: ({ httpAddr }) => <span class="mono">{httpAddr}</span> },
  { header: "Raft address", optional: true, cell: ({ raftAddr }) => <span class="mono">{raftAddr}</span> },
  {
    header: "Log position",
    kind: "number",
    optional: true,
    // A leader has 0 for a member that has acknowledged nothing to it, whatever that member's log holds.
    cell: ({ matchIndex }) => (matchIndex === null || matchIndex === 0 ? "unknown" : formatCount(matchIndex)),
  },
];

export function MembersSection(): VNode {
  const { api, identity } = useSession();
  const polled = usePoll((signal) => api.get<{ members: readonly Member[] }>("/cluster/members", signal), 2_000);
  const changes = useChanges(polled.refresh);
  const voters = (polled.data?.members ?? [])
    .filter(({ role }) => role === "voter")
    .map((voter) => (polled.error === undefined ? voter : { ...voter, matchIndex: null }));
  const actions: Column<Member> = {
    header: "Actions",
    kind: "actions",
    cell: (member) => (
      <Actions changes={changes} member={member} isLast={member.role === "voter" && voters.length === 1} />
    ),
  };
  return (
    <Card
      title="Members"
      description={voters.length > 0 && `The cluster has ${describeQuorum(voters)}.`}
      actions={identity.admin && <Button onClick={() => changes.open(<Add changes={changes} />)}>Add member</Button>}
    >
      <VotersContext.Provider value={voters}>{changes.view}</VotersContext.Provider>
      <WhenLoaded polled={polled}>
        {({ members }) => (
          <Table
            label="Members"
            columns={identity.admin ? [...columns, actions] : columns}
            rows={members}
            keyOf={({ id }) => id}
          />
        )}
      </WhenLoaded>
    </Card>
  );
}

function Role({ member }: { readonly member: Member }): VNode {
  return (
    <span class="row">
      {member.leader ? (
        <Badge tone="accent">Leader</Badge>
      ) : (
        <Badge>{member.role === "voter" ? "Voter" : "Learner"}</Badge>
      )}
      {member.standby === true && <Badge title="It holds a copy, and votes once a slot is free">Standby</Badge>}
      {member.joining === true && member.standby !== true && (
        <Badge tone="info" title="It becomes a voter once it has caught up">
          Joining
        </Badge>
      )}
      {member.leaving === true && <Badge tone="warn">Leaving</Badge>}
    </span>
  );
}

/** Only a leader knows a member's health. */
function Health({ member: { healthy, matchIndex } }: { readonly member: Member }): VNode {
  if (matchIndex === null) return <Badge title="No leader has responded">Unknown</Badge>;
  return healthy ? <Badge tone="good">Healthy</Badge> : <Badge tone="bad">Unhealthy</Badge>;
}

function Actions({ isLast, ...props }: MemberProps & { readonly isLast: boolean }): VNode {
  const { changes, member } = props;
  const isVoter = member.role === "voter";
  return (
    <div class="row end">
      {isVoter && !member.leader && (
        <Button
          small
          label={`Transfer leadership to ${member.id}`}
          onClick={() => changes.open(<Transfer {...props} />)}
        >
          Transfer<span class="wide-only"> leadership</span>
        </Button>
      )}
      {!isVoter && (
        <Button small label={`Promote ${member.id}`} onClick={() => changes.open(<Promote {...props} />)}>
          Promote
        </Button>
      )}
      <Button
        small
        kind="danger"
        label={`Remove ${member.id}`}
        disabled={isLast}
        title={isLast ? "The last voter cannot be removed" : undefined}
        onClick={() => changes.open(<Remove {...props} />)}
      >
        Remove
      </Button>
    </div>
  );
}

const labels = { id: "Id", httpAddr: "HTTP address", raftAddr: "Raft address" };

function Add({ changes }: { readonly changes: AdminChanges }): VNode {
  const { api } = useSession();
  const [id, setId] = useState("");
  const [httpAddr, setHttpAddr] = useState("");
  const [raftAddr, setRaftAddr] = useState("");
  const [role, setRole] = useState<MemberRole>("voter");
  const run = async (): Promise<string> => {
    const body = { id: id.trim(), httpAddr: httpAddr.trim(), raftAddr: raftAddr.trim(), role };
    await api.json("POST", "/cluster/members", { body, timeoutMs });
    return `${body.id} was added as a ${role}.`;
  };
  const roles = [
    ["voter", "Voter"],
    ["learner", "Learner"],
  ] as const;
  return (
    <ChangeButton changes={changes} title="Add a member" action="Add" labels={labels} run={run}>
      <p class="muted">
        A node that starts with <code>--join</code> adds itself. A new voter stays a learner until it is reached and has
        caught up.
      </p>
      <Field label="Id" value={id} onInput={setId} placeholder="n4" mono required />
      <Field label="HTTP address" value={httpAddr} onInput={setHttpAddr} placeholder="host:port" mono required />
      <Field label="Raft address" value={raftAddr} onInput={setRaftAddr} placeholder="host:port" mono required />
      <Select label="Role" value={role} options={roles} onChange={setRole} />
    </ChangeButton>
  );
}

function Transfer({ changes, member: { id } }: MemberProps): VNode {
  const { api } = useSession();
  const run = async (): Promise<string> => {
    await api.json("POST", "/cluster/transfer", { body: { to: id }, timeoutMs });
    return `Leadership was transferred to ${id}.`;
  };
  return (
    <ChangeButton changes={changes} title={`Transfer leadership to ${id}?`} action="Transfer" run={run}>
      <p>Writes wait briefly while {id} takes over.</p>
    </ChangeButton>
  );
}

function Promote({ changes, member }: MemberProps): VNode {
  const { id } = member;
  // It is promoted only once it keeps up.
  const voters = [...useOtherVoters(id), { ...member, healthy: true }];
  const { api } = useSession();
  const run = async (): Promise<string> => {
    await api.json("POST", `/cluster/members/${encodePathSegment(id)}/promote`, { timeoutMs });
    return `${id} became a voter.`;
  };
  return (
    <ChangeButton changes={changes} title={`Promote ${id}?`} action="Promote" run={run}>
      <p>It becomes a voter once it has caught up. The cluster then has {describeQuorum(voters)}.</p>
    </ChangeButton>
  );
}

function Remove({ changes, member: { id, role, leader } }: MemberProps): VNode {
  const voters = useOtherVoters(id);
  const { api } = useSession();
  const ownId = usePoll((signal) => api.get<{ id: string }>("/status", signal), Number.POSITIVE_INFINITY).data?.id;
  const run = async (): Promise<string> => {
    await api.json("POST", "/remove", { body: { id }, timeoutMs });
    return `${id} was removed. Stop its process if it still runs.`;
  };
  return (
    <ChangeButton changes={changes} title={`Remove ${id}?`} action="Remove" danger run={run}>
      <p>
        A removed node does not come back by being restarted. {leader && "It transfers its leadership first. "}
        {role === "voter" && `The cluster then has ${describeQuorum(voters)}.`}
      </p>
      {ownId === id && (
        <Notice tone="warn" title="This node serves the console">
          Afterwards, open the console at another member.
        </Notice>
      )}
    </ChangeButton>
  );
}

function useOtherVoters(id: string): readonly VoterHealth[] {
  return useContext(VotersContext).filter((voter) => voter.id !== id);
}
