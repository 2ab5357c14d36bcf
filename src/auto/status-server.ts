/**
 * @module
 * The HTTP port of an instance without a node. It serves the instance's status and the probes. Every other request gets
 * a 503, on which a client tries its next endpoint.
 */

import { createHash, timingSafeEqual } from "node:crypto";
import type { IncomingMessage } from "node:http";
import type { InstanceReport, RecoveryOrder } from "../actors/runtime/context.ts";
import { parseAddress } from "../base/address/address.ts";
import { assert } from "../base/errors/assert.ts";
import { StartError } from "../base/errors/balsa-error.ts";
import { directoryHeaderOf, tokenAdvice } from "../base/http/private-node.ts";
import { NodeCallers } from "../base/tls/node-callers.ts";
import type { LocalAccess } from "../cluster/host/local-access.ts";
import { json, MainServer, problem, type Reply, readPathOf } from "../cluster/host/main-server.ts";
import type { NodeCredentials } from "../cluster/host/node-credentials.ts";
import { isTestRunner } from "../cluster/host/process.ts";
import { localUrl } from "../cluster/options/addresses.ts";
import { chooseLocalHost } from "../cluster/options/local-address.ts";
import type { NodeOptions } from "../cluster/options/options.ts";
import { parseRecoveryOrder, recoveryDenied } from "../server/http/admin/status.ts";
import { noBodyDetail } from "../server/http/exchange/body.ts";
import { errorCode } from "../storage/disk/files.ts";
import { statusPath } from "./polls.ts";

export interface RecoveryAccess {
  /** Has the token of the instance's nodes. */
  readonly local: LocalAccess;
  readonly onRequest: (order: RecoveryOrder) => void;
  /** Set for a single app, whose user has no other credentials than the token in this directory. */
  readonly privateDirectory: string | undefined;
}

export class StatusServer {
  readonly #options: NodeOptions;
  readonly #credentials: Pick<NodeCredentials, "of">;
  readonly #report: () => InstanceReport;
  readonly #callers: NodeCallers;
  readonly #recovery: RecoveryAccess | undefined;
  #isPublished = false;
  #server: MainServer | null = null;

  constructor(
    options: NodeOptions,
    credentials: Pick<NodeCredentials, "of">,
    report: () => InstanceReport,
    recovery?: RecoveryAccess,
  ) {
    this.#recovery = recovery;
    this.#options = options;
    this.#credentials = credentials;
    this.#report = report;
    this.#callers = new NodeCallers(this.#peerCas);
  }

  /** Does nothing if it is open. Throws a StartError if the port cannot be bound. */
  async open(): Promise<void> {
    if (this.#server !== null) return;
    const { http } = this.#options;
    const address = parseAddress(http);
    assert(address !== null, "the addresses of an instance are validated");
    await chooseLocalHost([http]);
    const tls = this.#credentials.of("http");
    const server = new MainServer(this.#options, tls, this.#replyTo.bind(this), this.#peerCas);
    if (isTestRunner()) server.unref();
    await server.listen(address).catch((cause: unknown) => {
      throw new StartError(`http ${http} cannot be used: ${errorCode(cause)}`, { cause });
    });
    this.#server = server;
    const directory = this.#recovery?.privateDirectory;
    if (directory !== undefined) await this.publishIn(directory);
  }

  /** Lasts until `close`. Does nothing unless it is open. */
  listenAlsoAt(ips: readonly string[]): void {
    this.#server?.listenAlsoAt(ips);
  }

  /** Lets users of the directory reach this server, as they reach a node. For a node that is stopped for a recovery. */
  async publishIn(directory: string): Promise<void> {
    if (this.#isPublished) return;
    await this.#recovery?.local.publish(directory, localUrl(this.#options.http, this.#credentials.of("http").mode));
    this.#isPublished = true;
  }

  /** Call it when the credentials were renewed. */
  reloadCredentials(): void {
    this.#callers.setCas(this.#peerCas);
    const tls = this.#credentials.of("http");
    if (tls.mode !== "off") this.#server?.setCredentials(tls.credentials, this.#peerCas);
  }

  /** Resolves once the port is free for a node. */
  async close(): Promise<void> {
    const server = this.#server;
    this.#server = null;
    this.#isPublished = false;
    this.#recovery?.local.close();
    await server?.close();
  }

  get #peerCas(): string {
    const peer = this.#credentials.of("peer");
    return peer.mode === "off" ? "" : (peer.credentials.ca ?? "");
  }

  #replyTo(request: IncomingMessage, hasBody: boolean): Reply {
    const path = readPathOf(request);
    if (path === "/livez") return json(200, { live: true });
    if (path === "/readyz") {
      const { waitsFor } = this.#report();
      const checks = [{ name: "instance", ok: false, detail: waitsFor }];
      return waitsFor === null ? json(200, { ready: true }) : json(503, { ready: false, checks });
    }
    const [target, query = ""] = (request.url ?? "").split("?");
    if (request.method === "POST" && target === "/cluster/recover")
      return this.#requestRecovery(request, query, hasBody);
    if (path !== statusPath) return problem("NO_LEADER", "this instance runs no node now: try another one");
    // Tokens are stored in the state, so only a certificate can be verified here.
    const { socket } = request;
    if (this.#options.tokens === "required" && this.#callers.idOf(socket) === undefined && !this.#isOwner(request))
      return this.#unauthenticated();
    return { ...json(200, this.#report().status), keepAlive: true };
  }

  #unauthenticated(): Reply {
    const directory = this.#recovery?.privateDirectory;
    if (directory === undefined)
      return problem(
        "UNAUTHENTICATED",
        "this instance runs no node, and accepts only the secret or a node's certificate",
      );
    return { ...problem("UNAUTHENTICATED", tokenAdvice(directory)), header: directoryHeaderOf(directory) };
  }

  #requestRecovery(request: IncomingMessage, query: string, hasBody: boolean): Reply {
    const { tokens = "off" } = this.#options;
    if (tokens !== "off" && !this.#isOwner(request)) return problem("FORBIDDEN", recoveryDenied);
    if (hasBody) return problem("BAD_REQUEST", noBodyDetail("its parameters go into the query"));
    this.#recovery?.onRequest(parseRecoveryOrder(query));
    return json(202, {});
  }

  /** Whether the caller has the secret, or the token from the directory. */
  #isOwner({ socket, headers }: IncomingMessage): boolean {
    if (this.#callers.isAdmin(socket)) return true;
    const [, token] = /^Bearer (.+)$/.exec(headers.authorization ?? "") ?? [];
    if (token === undefined || this.#recovery === undefined) return false;
    return timingSafeEqual(createHash("sha256").update(token).digest(), this.#recovery.local.hash);
  }
}
