/**
 * @module
 * HTTP requests to other members, with the scheme and the certificate that their ports expect. A token is sent only
 * to a node of this cluster.
 */

import { parseAddress } from "../../base/address/address.ts";
import { patienceMsMax } from "../../base/dns/lookup-queue.ts";
import { isPlainResponse } from "../../base/errors/plain-response.ts";
import { CallError, type HttpCallResponse } from "../../base/http/buffered-call.ts";
import { parseJsonFields } from "../../base/json/lenient.ts";
import { hasBalsaErrorType, mayReceiveToken, probeServer } from "../../base/tls/fingerprint.ts";
import type { PortTls, TlsPortName } from "../../base/tls/mode.ts";
import { NodeAgents } from "../../base/tls/node-agents.ts";
import { type HttpCall, HttpCaller, keepAliveOptions } from "./http-call.ts";

type MemberRequest = Omit<HttpCall, "protocol" | "hostname" | "port" | "agent">;

export class MemberCaller {
  readonly #clusterId: string;
  readonly #caller: HttpCaller;
  readonly #agents: NodeAgents;

  /** `credentialsOf` returns the TLS settings of this node's ports. It calls other nodes the way that they call it. */
  constructor(clusterId: string, credentialsOf: (port: TlsPortName) => PortTls, connectionsMax: number) {
    this.#clusterId = clusterId;
    this.#caller = new HttpCaller(connectionsMax);
    this.#agents = new NodeAgents(credentialsOf, keepAliveOptions(connectionsMax));
  }

  /** Throws a CallError and nothing else. */
  async call(httpAddr: string, options: MemberRequest): Promise<HttpCallResponse> {
    if (options.headers["authorization"] === undefined) return await this.#send(httpAddr, options);
    // The result is not cached: the member may stop at any time.
    const get = (path: string) => this.#send(httpAddr, { ...options, method: "GET", path, headers: {} });
    const probe = await probeServer(get, (response) => parseJsonFields(Buffer.from(response.body).toString()));
    const body = parseJsonFields(Buffer.from(probe.body).toString());
    if (mayReceiveToken(body, this.#clusterId)) return await this.#send(httpAddr, options);
    // A node's error, such as for a plain request to a TLS port, applies to the request too.
    if (hasBalsaErrorType(body)) return probe;
    throw new CallError("broken", `the server at ${httpAddr} is not a node of this cluster`);
  }

  async #send(httpAddr: string, options: MemberRequest): Promise<HttpCallResponse> {
    const address = parseAddress(httpAddr);
    if (address === null) throw new CallError("broken", `${httpAddr} is not an address`);
    // These calls give up after a second. With the usual patience, one dead name would make all members seem silent.
    const lookupPatienceMs = Math.min(patienceMsMax, (options.silenceMs ?? options.timeoutMs) / 2);
    const call = { hostname: address.host, port: address.port, lookupPatienceMs, ...options };
    const { schemes } = this.#agents;
    for (const [at, protocol] of schemes.entries()) {
      try {
        const secure = protocol === "https:" ? { agent: this.#agents.agent } : {};
        return await this.#caller.call({ ...call, protocol, ...secure });
      } catch (error) {
        if (!isPlainResponse(error) || at + 1 === schemes.length) throw error;
      }
    }
    throw new CallError("broken", `there is no way to call ${httpAddr}`);
  }

  close(): void {
    this.#agents.close();
    this.#caller.close();
  }
}
