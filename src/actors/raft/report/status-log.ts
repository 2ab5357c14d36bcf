/**
 * @module
 * Logs one line for each change of leadership or membership.
 */

import type { LogIndex, NodeId, Term } from "../../../raft/types.ts";
import type { RaftConfig } from "../../protocol/config.ts";
import type { LeadershipChanged } from "../../protocol/ingress-raft.ts";
import type { AdvertisedAddresses, Supervisor } from "../../runtime/context.ts";

export class StatusLog {
  readonly #config: Pick<RaftConfig, "identity">;
  readonly #log: Supervisor["log"];
  #advertised: AdvertisedAddresses;
  #seen: LeadershipChanged | null = null;
  #loggedLeader: { readonly term: Term; readonly leaderId: NodeId | null } | null = null;
  #isAddressMismatchLogged = false;
  /** Whether the configuration has ever listed this node's current addresses. */
  #hadMatchingAddresses = false;
  #loggedMembers = "";
  #loggedRole = "";
  #isRemovalLogged = false;

  constructor(config: Pick<RaftConfig, "identity" | "addresses">, log: Supervisor["log"]) {
    this.#config = config;
    this.#advertised = config.addresses;
    this.#log = log;
  }

  /** Called before the core starts, so that no line shows an address that is not known yet. */
  setAddresses(advertised: AdvertisedAddresses): void {
    this.#advertised = advertised;
  }

  /** Called once per step, with the same object while nothing has changed. */
  onStatus(status: LeadershipChanged, commitIndex: LogIndex): void {
    if (status === this.#seen) return;
    if (this.#seen === null) this.#logIfNotMember(status, commitIndex);
    this.#seen = status;
    this.#logRole(status, commitIndex);
    this.#logLeader(status, commitIndex);
    this.#logMembers(status, commitIndex);
    this.#logAddressMismatch(status);
    this.#logRemoval(status, commitIndex);
  }

  #logLeader({ term, leaderId }: LeadershipChanged, commitIndex: LogIndex): void {
    if (this.#loggedLeader?.term === term && this.#loggedLeader.leaderId === leaderId) return;
    this.#loggedLeader = { term, leaderId };
    const role = leaderId === this.#config.identity.nodeId ? "leader" : "follower";
    const message = leaderId === null ? `no leader is known in term ${term}` : `${leaderId} leads in term ${term}`;
    this.#log("info", message, { term, index: commitIndex, leader: leaderId, role });
  }

  /** At debug level: failed candidacies matter only for troubleshooting. */
  #logRole({ term, role }: LeadershipChanged, commitIndex: LogIndex): void {
    if (role === this.#loggedRole) return;
    this.#loggedRole = role;
    this.#log("debug", `this node is ${role} in term ${term}`, { term, index: commitIndex });
  }

  #logMembers({ term, configuration }: LeadershipChanged, commitIndex: LogIndex): void {
    const { voters, votersOutgoing, learners } = configuration;
    const members = [listed("voters", voters), listed("voters until now", votersOutgoing), listed("learners", learners)]
      .filter((part) => part !== "")
      .join("; ");
    if (members === this.#loggedMembers || members === "") return;
    this.#loggedMembers = members;
    this.#log("info", members, { term, index: commitIndex });
  }

  /**
   * A restarted node that its configuration does not list cannot know whether it was removed or has only missed
   * entries.
   */
  #logIfNotMember({ term, configuration }: LeadershipChanged, commitIndex: LogIndex): void {
    const { voters, members } = configuration;
    const { nodeId } = this.#config.identity;
    // `auto` finds out by itself, and joins again.
    if (voters.length === 0 || Object.hasOwn(members, nodeId) || configuration.policy !== undefined) return;
    const message =
      `this node is not among the members that its log names (voters ${voters.join(", ")}): it was removed, and is to be ` +
      "stopped, unless a leader sends to it what it missed";
    this.#log("warn", message, { term, index: commitIndex });
  }

  #logRemoval({ term, removed, configuration }: LeadershipChanged, commitIndex: LogIndex): void {
    if (removed === this.#isRemovalLogged) return;
    this.#isRemovalLogged = removed;
    const fields = { term, index: commitIndex };
    if (!removed) return this.#log("info", "this node is a member again", fields);
    // `auto` stops the node by itself.
    if (configuration.policy !== undefined) return this.#log("info", "this node was removed from the cluster", fields);
    const message =
      "this node was removed from the cluster: it takes no part in elections any more, and its data gets out of date; stop it";
    this.#log("warn", message, fields);
  }

  /**
   * A node whose addresses differ from those in the configuration is unreachable, and nothing else would report that.
   */
  #logAddressMismatch({ term, configuration }: LeadershipChanged): void {
    const { identity } = this.#config;
    const member = configuration.members[identity.nodeId];
    // On its first start after a restore, it has not announced its addresses yet.
    if (member === undefined || member.raftAddr === "" || this.#isAddressMismatchLogged) return;
    const knownAs = `${member.httpAddr} / ${member.raftAddr}`;
    const says = `${this.#advertised.httpAdvertise} / ${this.#advertised.raftAdvertise}`;
    if (knownAs === says) {
      this.#hadMatchingAddresses = true;
      return;
    }
    this.#isAddressMismatchLogged = true;
    // A node announces its addresses at startup. If they change while it runs, the operator may be about to move it.
    const remedy = this.#hadMatchingAddresses
      ? "start it there, or change them back with balsa member update"
      : "it will tell them. If all nodes have moved, give each the new URLs of the others with --peer";
    const message = `this node is known to others as ${knownAs}, and is started at ${says}: ${remedy}`;
    const isHarmless = !this.#hadMatchingAddresses && Object.keys(configuration.members).length === 1;
    this.#log(isHarmless ? "info" : "warn", message, { node: identity.nodeId, term, knownAs, says });
  }
}

/** Empty if there are no ids. */
function listed(what: string, ids: readonly NodeId[]): string {
  return ids.length === 0 ? "" : `${what} ${ids.join(", ")}`;
}
