/**
 * @module
 * HTTP requests to other members, with the scheme and the certificate that their ports expect.
 */

import { parseAddress } from "../../base/address/address.ts";
import type { PortTls, TlsPort } from "../../base/tls/mode.ts";
import { isPlainResponse, NodeAgents } from "../../base/tls/node-agents.ts";
import { CallError, type HttpCall, HttpCaller, type HttpCallResponse, keepAliveOptions } from "./http-call.ts";

export class MemberCaller {
  readonly #caller: HttpCaller;
  readonly #agents: NodeAgents;

  /** `credentialsOf` returns the TLS settings of this node's ports. It calls other nodes the way that they call it. */
  constructor(credentialsOf: (port: TlsPort) => PortTls, connectionsMax: number) {
    this.#caller = new HttpCaller(connectionsMax);
    this.#agents = new NodeAgents(credentialsOf, keepAliveOptions(connectionsMax));
  }

  /** Throws a CallError and nothing else. */
  async call(
    httpAddr: string,
    options: Omit<HttpCall, "protocol" | "hostname" | "port" | "agent">,
  ): Promise<HttpCallResponse> {
    const address = parseAddress(httpAddr);
    if (address === null) throw new CallError("broken", `${httpAddr} is not an address`);
    const call = { hostname: address.host, port: address.port, ...options };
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
