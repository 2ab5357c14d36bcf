/**
 * @module
 * `balsa member list|add|remove|promote|update|replace|transfer`: lists and changes a running cluster's members.
 */

import { BalsaError } from "../../base/errors/balsa-error.ts";
import type { ListedMember, Member, MemberAddresses, NewMember } from "../../client/api/members.ts";
import type { BalsaClient } from "../../client/balsa-client.ts";
import { expectJson } from "../../client/call/cluster-link.ts";
import { internalsOf } from "../../client/internals.ts";
import { withoutCall } from "../../client/support/call-error.ts";
import { checkAddress, type Flags, UsageError } from "../args/resolve.ts";
import { confirmAtPrompt, promptOf } from "../io/confirm.ts";
import { listingOutputOf, openClient, outputOf, printNotice, runAndClose, textFlag } from "../io/open-client.ts";
import { printDone, printMember, printMembers } from "../io/print.ts";
import { withProgressText } from "../io/progress.ts";
import { orError } from "../status/survey.ts";

export type MemberCommandName = "list" | "add" | "remove" | "promote" | "update" | "replace" | "transfer";

const waitingFor: Readonly<Record<MemberCommandName, (id: string) => string>> = {
  list: () => "waiting for a response",
  add: (id) => `waiting until ${id} is a member and has caught up`,
  remove: (id) => `waiting until ${id} is no member any more`,
  promote: (id) => `waiting until ${id} has caught up and has a vote`,
  update: (id) => `waiting until the cluster knows where ${id} is`,
  replace: (id) => `waiting until the new ${id} is a member and has caught up`,
  transfer: (id) => `waiting until ${id === "" ? "another voter" : id} leads`,
};

/** Returns the exit code: 0, or 1 on failure. Throws a UsageError for invalid usage. */
export async function runMemberCommand(name: MemberCommandName, id: string, flags: Flags): Promise<number> {
  return await withProgressText(waitingFor[name](id), async () =>
    runAndClose(flags, await openClient(flags), name !== "list", (client) => changeMembers(client, name, id, flags)),
  );
}

async function changeMembers(client: BalsaClient, name: MemberCommandName, id: string, flags: Flags): Promise<number> {
  const output = outputOf(flags);

  switch (name) {
    case "list":
      printMembers(listingOutputOf(flags), await client.members.list());
      return 0;
    case "add":
      printMember(output, await add(client, newMemberOf(id, flags)));
      return 0;
    case "remove":
      if (!(await confirmRemove(client, id, flags))) return 1;
      await client.members.remove(id);
      printDone(output, { id });
      return 0;
    case "promote":
      printMember(output, await client.members.promote(id));
      return 0;
    case "update": {
      const addresses = addressesOf(flags);
      if (Object.keys(addresses).length === 0)
        throw new UsageError("--http or --raft is required: where the member is reached now");
      printMember(output, await client.members.update(id, addresses));
      return 0;
    }
    case "replace":
      return await replace(client, id, flags);
    case "transfer": {
      const leader = id === "" ? successorIn(await client.members.list()) : id;
      await client.members.transfer(leader);
      if (id === "" && output === "simple") printNotice(`${leader} leads now`);
      printDone(output, { leader });
      return 0;
    }
  }
}

/** A timeout usually means that the member was added, and that its node does not run yet. The error then says so. */
async function add(client: BalsaClient, member: NewMember): Promise<Member> {
  const result = await orError(client.members.add(member));
  if (!(result instanceof BalsaError)) return result;
  if (result.code !== "TIMEOUT") throw result;
  const members = await orError(client.members.list());
  if (members instanceof BalsaError) throw result;
  const listed = members.find(({ id, raftAddr }) => id === member.id && raftAddr === member.raftAddr);
  if (listed?.role !== "learner") throw result;
  const added = `${member.id} is added. If its node is not running: ${serveCommand(client, member, members)}`;
  throw new BalsaError(result.code, `${withoutCall(result)}; ${added}`, result.outcome);
}

/** The healthy voter with the longest log, other than the leader. */
function successorIn(members: readonly ListedMember[]): string {
  if (!members.some(({ leader }) => leader)) throw new BalsaError("NO_LEADER", "there is no leader to transfer from");
  const [best] = members
    .filter(({ role, leader, healthy }) => role === "voter" && healthy && !leader)
    .sort((one, other) => (other.matchIndex ?? 0) - (one.matchIndex ?? 0));
  if (best === undefined) throw new BalsaError("MEMBER_NOT_FOUND", "there is no other healthy voter that could lead");
  return best.id;
}

/** Asks before a healthy voter is removed. False if that was declined. */
async function confirmRemove(client: BalsaClient, id: string, flags: Flags): Promise<boolean> {
  if (promptOf(flags) === undefined) return true;
  const member = (await client.members.list()).find((listed) => listed.id === id);
  if (member?.role !== "voter" || !member.healthy) return true;
  return await confirmAtPrompt(`${id} is a healthy voter. Remove it from the cluster?`, flags);
}

/**
 * First removes the old directory, so that its acknowledgements no longer count. Then adds the new one as a learner,
 * which counts in no quorum while it catches up.
 */
async function replace(client: BalsaClient, id: string, flags: Flags): Promise<number> {
  const { httpAddr, raftAddr } = addressesOf(flags);
  const incarnation = textFlag(flags, "incarnation");
  await requireFixedMembers(client);
  const before = (await client.members.list()).find((member) => member.id === id);
  if (before === undefined) throw new BalsaError("MEMBER_NOT_FOUND", `no member is called ${id}`);
  const question = `${id} is alive: its data directory would be replaced by a new, empty one. Go on?`;
  if (before.healthy && !(await confirmAtPrompt(question, flags))) return 1;
  if (before.healthy && incarnation === undefined) {
    process.stderr.write(
      `balsa: the old ${id} is still running, and can take the new one's place: end it first, or name the new data ` +
        `directory with --incarnation\n`,
    );
  }
  const member: NewMember = {
    id,
    httpAddr: httpAddr ?? before.httpAddr,
    raftAddr: raftAddr ?? before.raftAddr,
    // The intended role: a member that was still catching up was meant to be a voter.
    role: before.joining ? "voter" : before.role,
    ...(incarnation === undefined ? {} : { incarnation }),
  };
  await client.members.remove(id);
  try {
    printMember(outputOf(flags), await client.members.add(member));
  } catch (cause) {
    if (!(cause instanceof BalsaError) || cause.code !== "TIMEOUT") throw afterRemoval(cause, member);
    await reportWaiting(client, member, cause, flags);
  }
  return 0;
}

/** An instance of `auto` never takes an earlier id, so the learner that replaced a member would stay unused for good. */
async function requireFixedMembers(client: BalsaClient): Promise<void> {
  const status = expectJson(await internalsOf(client).link.sendRead({ method: "GET", path: "/status" }));
  if (status["policy"] === undefined) return;
  throw new BalsaError(
    "BAD_REQUEST",
    "a cluster of auto replaces its members by itself: stop the old instance, and start one with the same settings " +
      "on an empty directory",
  );
}

/** The replacement succeeded if the member is listed. Only its process is still missing. */
async function reportWaiting(client: BalsaClient, member: NewMember, error: BalsaError, flags: Flags): Promise<void> {
  const members = await client.members.list();
  const listed = members.find(({ id }) => id === member.id);
  if (listed === undefined) throw afterRemoval(error, member);
  printMember(outputOf(flags), listed);
  process.stderr.write(
    `balsa: ${member.id} is replaced, and a learner until its node has caught up. If that is not running: ` +
      `${serveCommand(client, member, members)}\n`,
  );
}

function serveCommand(client: BalsaClient, member: NewMember, members: readonly ListedMember[]): string {
  const joinTarget = members.find(({ id, healthy }) => id !== member.id && healthy);
  return (
    `balsa serve --id ${member.id} --http ${member.httpAddr} --raft ${member.raftAddr} --data DIRECTORY --join ` +
    `${client.endpoints[0]?.protocol ?? "http:"}//${joinTarget?.httpAddr ?? "HOST:PORT-OF-A-MEMBER"}`
  );
}

function afterRemoval(cause: unknown, { id, httpAddr, raftAddr, incarnation }: NewMember): unknown {
  if (!(cause instanceof BalsaError)) return cause;
  const only = incarnation === undefined ? "" : ` --incarnation ${incarnation}`;
  const command = `balsa member add ${id} --http ${httpAddr} --raft ${raftAddr}${only}`;
  const rest = `${id} was removed, but not added again: ${command}`;
  return new BalsaError(cause.code, `${withoutCall(cause)}; ${rest}`, "unknown");
}

function newMemberOf(id: string, flags: Flags): NewMember {
  const { httpAddr, raftAddr } = addressesOf(flags);
  if (httpAddr === undefined || raftAddr === undefined) {
    throw new UsageError("--http and --raft are required: where clients and other nodes reach the new member");
  }
  const incarnation = textFlag(flags, "incarnation");
  const role = flags["learner"] === true ? "learner" : "voter";
  return { id, httpAddr, raftAddr, role, ...(incarnation === undefined ? {} : { incarnation }) };
}

function addressesOf(flags: Flags): MemberAddresses {
  const httpAddr = checkAddress("http", textFlag(flags, "http"));
  const raftAddr = checkAddress("raft", textFlag(flags, "raft"));
  return { ...(httpAddr === undefined ? {} : { httpAddr }), ...(raftAddr === undefined ? {} : { raftAddr }) };
}
