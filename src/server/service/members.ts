/**
 * @module
 * Listing and changing the members, and transferring leadership.
 */

import { listMembers, type MemberDescription } from "../../actors/ingress/members/list.ts";
import type { IngressRequest, MemberEdit, Outcome } from "../../actors/ingress/request.ts";
import { type AccessRequest, isAllowed } from "../../kv/permission.ts";
import type { Call } from "./auth/access.ts";
import { type Dispatcher, linearizableRead } from "./dispatcher.ts";
import { type MemberStatus, MemberStatuses } from "./member-statuses.ts";
import type { ServiceRequest } from "./request.ts";

/** `created`: the change added a member. */
type OnMembers = (body: object, created: boolean) => void;

/** Where a member is reached. */
export interface DirectoryEntry extends Pick<MemberDescription, "id" | "role"> {
  /** Undefined unless the caller may observe the cluster. */
  readonly peerUrl: string | undefined;
  /** Where it serves etcd's API; undefined if it does not. */
  readonly clientUrl: string | undefined;
}

/** Reading no key needs no permission. */
const anyToken: AccessRequest = { kind: "readKeys", keys: [] };

export class MemberService {
  readonly #dispatcher: Dispatcher;
  readonly #statuses: MemberStatuses;

  constructor(dispatcher: Dispatcher) {
    this.#dispatcher = dispatcher;
    this.#statuses = new MemberStatuses(dispatcher);
  }

  stop(): void {
    this.#statuses.close();
  }

  list(call: Call, onDone: OnMembers): void {
    call.authorize({ kind: "observe" });
    this.#dispatcher.submit(call, { kind: "members" }, this.#dispatcher.timeoutMsOf(call), deliverDone, onDone);
  }

  /** Each member's own status, or why it has none. Needs no leader. */
  statuses(
    call: Call,
    onDone: (body: { readonly id: string; readonly members: readonly MemberStatus[] }) => void,
  ): void {
    const dispatcher = this.#dispatcher;
    call.authorize({ kind: "observe" });
    const timeoutMs = dispatcher.timeoutMsOf(call);
    const respond = async (): Promise<void> => {
      const members = await this.#statuses.collect(call.forwardedAuthorization);
      if (!call.request.isOpen) return;
      call.authorize({ kind: "observe" });
      onDone({ id: dispatcher.options.nodeId, members });
    };
    const start = (): void => void respond().catch((error: unknown) => dispatcher.fail(call.request, error));
    if (dispatcher.backend.isStarted()) start();
    else dispatcher.wait(call, { kind: "started" }, timeoutMs, start);
  }

  /** The members' HTTP addresses, for any valid token. The barrier keeps a removed node from naming former members. */
  endpoints(call: Call, onDone: (addresses: readonly string[]) => void): void {
    call.authorize(anyToken);
    this.#dispatcher.wait(call, linearizableRead, this.#dispatcher.timeoutMsOf(call), () => {
      call.authorize(anyToken);
      onDone(this.#dispatcher.backend.members().map(({ httpAddr }) => httpAddr));
    });
  }

  /**
   * The members and their URLs, for any valid token. This node catches up first. Unless `linearizable`, it responds with what
   * it knows if it reaches no leader.
   */
  directory(
    call: Call,
    { linearizable }: { readonly linearizable: boolean },
    onDone: (members: readonly DirectoryEntry[], revision: number) => void,
  ): void {
    const dispatcher = this.#dispatcher;
    const { backend } = dispatcher;
    call.authorize(anyToken);
    const respond = (): void => {
      call.authorize(anyToken);
      const mayObserve = call.grant === undefined || isAllowed({ kind: "observe" }, call.grant.token.permissions);
      const scheme = backend.credentialsOf("peer").mode === "required" ? "https" : "http";
      const members = listMembers(backend.node.leadership).map(({ id, role, raftAddr }) => {
        const item = backend.metadata.get("clientUrls", id);
        const clientUrl = item === undefined ? undefined : Buffer.from(item.value).toString();
        return { id, role, peerUrl: mayObserve ? `${scheme}://${raftAddr}` : undefined, clientUrl };
      });
      onDone(members, backend.counter("revisionApplied"));
    };
    const timeoutMs = dispatcher.timeoutMsOf(call);
    const list = (): void => dispatcher.submit(call, { kind: "members" }, timeoutMs, deliverDone, respond);
    if (linearizable) dispatcher.wait(call, linearizableRead, timeoutMs, list);
    else if (backend.isStarted()) list();
    else dispatcher.wait(call, { kind: "started" }, timeoutMs, list);
  }

  /** Unless the call has its own timeout, an unreachable member is reported sooner than the change would time out. */
  change(call: Call, edit: MemberEdit, onDone: OnMembers): void {
    const change = call.node === "" ? edit : { ...edit, caller: call.node };
    const unreachableMsMax = this.#dispatcher.timeoutMsOf(call);
    const timeoutMs = call.request.timeoutMs(this.#dispatcher.options.membershipTimeoutMs);
    this.#submit(call, { kind: "changeMembers", change, unreachableMsMax }, timeoutMs, onDone);
  }

  transfer(call: Call, nodeId: string, onDone: OnMembers): void {
    this.#submit(call, { kind: "transfer", nodeId }, this.#dispatcher.timeoutMsOf(call), onDone);
  }

  /**
   * Unlike writes, membership changes are not authorized again when they are applied. So this node first catches up, to
   * learn of every token that was revoked before the request.
   */
  #submit(call: Call, submission: IngressRequest, timeoutMs: number, onDone: OnMembers): void {
    call.authorize({ kind: "admin" });
    const submit = (): void => this.#dispatcher.submit(call, submission, timeoutMs, deliverDone, onDone);
    if (call.grant === undefined) return submit();
    this.#dispatcher.wait(call, linearizableRead, timeoutMs, () => {
      call.authorize({ kind: "admin" });
      submit();
    });
  }
}

function deliverDone(_: ServiceRequest, outcome: Outcome, onDone: OnMembers): void {
  if (outcome.kind === "done") onDone(outcome.body, outcome.created);
}
