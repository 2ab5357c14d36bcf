/**
 * @module
 * Listing and changing the members, and transferring leadership.
 */

import { listMembers, type MemberDescription } from "../../actors/ingress/members/list.ts";
import type { IngressRequest, MemberEdit, RequestOutcome } from "../../actors/ingress/request.ts";
import { CallError, type HttpCallResponse } from "../../base/http/buffered-call.ts";
import { parseJsonFields } from "../../base/json/lenient.ts";
import { type AccessRequest, isAllowed } from "../../kv/permission.ts";
import type { CacheMember } from "../cache/group.ts";
import { MemberCaller } from "../peers/member-caller.ts";
import { credentialAdvice, PeerCredentials, rejectsCredentials } from "../peers/peer-credentials.ts";
import type { Call } from "./auth/access.ts";
import { type Dispatcher, linearizableRead } from "./dispatcher.ts";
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

function deliverDone(_: ServiceRequest, outcome: RequestOutcome, onDone: OnMembers): void {
  if (outcome.kind === "done") onDone(outcome.body, outcome.created);
}

/** `stopped`: its port is closed. `silent`: it did not respond in time. `failed`: any other error. */
type Failure = "stopped" | "silent" | "failed";

type Report = { readonly status: object } | { readonly error: { readonly kind: Failure; readonly detail: string } };

export type MemberStatus = CacheMember & Report;

export const statusTimeoutMs = 1_000;
/** For this long after a timeout, callers do not wait for the member: a paused node must not slow every poll. */
const silentMs = 2 * statusTimeoutMs;
const bodyBytesMax = 256 * 1024;
/** Enough to keep an idle connection to each member. There is at most one request to each. */
const connectionsMax = 33;

/** Fetches `GET /status` from the other members, for `GET /cluster/status`. It needs no leader and no peer message. */
class MemberStatuses {
  readonly #dispatcher: Dispatcher;
  readonly #caller: MemberCaller;
  readonly #credentials: PeerCredentials;
  /** By member id. Concurrent callers share a request, so they cannot multiply the load on the cluster. */
  readonly #inFlight = new Map<string, Promise<Report>>();
  /** The members whose last request timed out, by id. */
  readonly #silent = new Map<string, { readonly report: Report; readonly untilMs: number }>();

  constructor(dispatcher: Dispatcher) {
    const { backend, options } = dispatcher;
    this.#dispatcher = dispatcher;
    const credentialsOf = backend.credentialsOf.bind(backend);
    this.#caller = new MemberCaller(options.clusterId, credentialsOf, connectionsMax);
    // A rejection is part of the response, so it is not logged.
    this.#credentials = new PeerCredentials({ ...options, credentialsOf, warn: () => undefined });
  }

  /** Sorted by id. The caller must have the permission to observe. */
  async collect(authorization: string | undefined): Promise<readonly MemberStatus[]> {
    const { backend, options } = this.#dispatcher;
    for (const [id, { untilMs }] of this.#silent) if (untilMs < backend.nowMs()) this.#silent.delete(id);
    const members = backend.members().toSorted((a, b) => (a.id < b.id ? -1 : 1));
    return await Promise.all(
      members.map(async (member): Promise<MemberStatus> => {
        if (member.id === options.nodeId) return { ...member, status: backend.status() };
        const report = this.#inFlight.get(member.id) ?? this.#start(member, authorization);
        return { ...member, ...(this.#silent.get(member.id)?.report ?? (await report)) };
      }),
    );
  }

  close(): void {
    this.#caller.close();
  }

  #start(member: CacheMember, authorization: string | undefined): Promise<Report> {
    const fetched = this.#fetch(member, authorization).then((report) => {
      this.#inFlight.delete(member.id);
      if ("status" in report || report.error.kind !== "silent") this.#silent.delete(member.id);
      else this.#silent.set(member.id, { report, untilMs: this.#dispatcher.backend.nowMs() + silentMs });
      return report;
    });
    this.#inFlight.set(member.id, fetched);
    return fetched;
  }

  /** Never rejects. */
  async #fetch({ id, httpAddr }: CacheMember, callerAuthorization: string | undefined): Promise<Report> {
    const call = { method: "GET", path: "/status", timeoutMs: statusTimeoutMs, bodyBytesMax } as const;
    try {
      const response = await this.#credentials.send(id, callerAuthorization, (authorization) =>
        this.#caller.call(httpAddr, { ...call, headers: authorization === undefined ? {} : { authorization } }),
      );
      return reportOf(response, id, this.#dispatcher.options.clusterId);
    } catch (error) {
      if (!(error instanceof CallError)) return failure("failed", String(error));
      if (error.reason === "refused") return failure("stopped", `nothing listens on ${httpAddr}`);
      return failure(error.reason === "silent" ? "silent" : "failed", error.message);
    }
  }
}

function reportOf(response: HttpCallResponse, id: string, clusterId: string): Report {
  if (rejectsCredentials(response)) return failure("failed", `it rejects this node's credentials: ${credentialAdvice}`);
  const body = parseJsonFields(Buffer.from(response.body).toString());
  if (response.status !== 200)
    return failure("failed", typeof body["detail"] === "string" ? body["detail"] : `status ${response.status}`);
  // A node that waits for its resync has no cluster id.
  const isMember = body["id"] === id && (body["clusterId"] === clusterId || body["clusterId"] === null);
  return isMember ? { status: body } : failure("failed", `the server at its address is not ${id} of this cluster`);
}

function failure(kind: Failure, detail: string): Report {
  return { error: { kind, detail } };
}
