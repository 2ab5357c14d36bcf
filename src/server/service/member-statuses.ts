/**
 * @module
 * Fetches `GET /status` from the other members, for `GET /cluster/status`. It needs no leader and no peer message.
 */

import type { CacheMember } from "../cache/group.ts";
import { CallError, type HttpCallResponse } from "../cache/http-call.ts";
import { MemberCaller, objectIn } from "../cache/member-caller.ts";
import { credentialAdvice, isRejected, PeerCredentials } from "../cache/peer-credentials.ts";
import type { Dispatcher } from "./dispatcher.ts";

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

export class MemberStatuses {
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
  if (isRejected(response)) return failure("failed", `it rejects this node's credentials: ${credentialAdvice}`);
  const body = objectIn(response.body);
  if (response.status !== 200)
    return failure("failed", typeof body["detail"] === "string" ? body["detail"] : `status ${response.status}`);
  // A node that waits for its resync has no cluster id.
  const isMember = body["id"] === id && (body["clusterId"] === clusterId || body["clusterId"] === null);
  return isMember ? { status: body } : failure("failed", `the server at its address is not ${id} of this cluster`);
}

function failure(kind: Failure, detail: string): Report {
  return { error: { kind, detail } };
}
