/**
 * @module
 * The credentials with which a node authenticates its cache and status requests to other members.
 */

import type { TokenMode } from "../../actors/protocol/config.ts";
import type { HttpCallResponse } from "../../base/http/buffered-call.ts";
import type { PortTls, TlsPortName } from "../../base/tls/mode.ts";
import { TokenFile } from "../../base/tls/token-file.ts";

export interface PeerCredentialOptions {
  readonly tokens: TokenMode;
  readonly nodeToken?: string | undefined;
  readonly nodeTokenFile?: string | undefined;
  /** The TLS settings of this node's ports. It calls other nodes the same way that they call it. */
  readonly credentialsOf: (port: TlsPortName) => PortTls;
  readonly warn: (message: string) => void;
}

export const credentialAdvice =
  "give this node a certificate (--peer-tls-cert, with HTTPS) or an admin's token (--token-file, nodeToken)";

export function rejectsCredentials({ status }: HttpCallResponse): boolean {
  return status === 401 || status === 403;
}

export class PeerCredentials {
  readonly #warn: (message: string) => void;
  readonly #isTokenFirst: boolean;
  readonly #credentialsOf: PeerCredentialOptions["credentialsOf"];
  readonly #tokenFile: TokenFile | undefined;
  #token: string | undefined;
  /** Ids of the members that rejected the last request. Each is logged once. */
  readonly #rejecting = new Set<string>();

  constructor({ tokens, nodeToken, nodeTokenFile, credentialsOf, warn }: PeerCredentialOptions) {
    this.#warn = warn;
    this.#credentialsOf = credentialsOf;
    this.#token = nodeToken;
    this.#tokenFile = TokenFile.of(nodeTokenFile, nodeToken);
    // Members usually have the same mode, so the first value usually works.
    this.#isTokenFirst = tokens === "required";
  }

  /** The `Authorization` values to try. Without the header, a member checks the certificate, if anything. */
  #candidates(callerAuthorization: string | undefined): readonly (string | undefined)[] {
    const caller = callerAuthorization === undefined ? [] : [callerAuthorization];
    const bearer = this.#token === undefined ? [] : [`Bearer ${this.#token}`];
    const hasCertificate =
      this.#credentialsOf("http").mode === "required" && this.#credentialsOf("peer").mode !== "off";
    if (hasCertificate) return [undefined, ...caller, ...bearer];
    return this.#isTokenFirst ? [...caller, ...bearer, undefined] : [...caller, undefined, ...bearer];
  }

  /**
   * Sends a request with this node's certificate, the caller's token and this node's token, until the member accepts
   * one. This node has authorized the caller already. Resolves with the last response.
   */
  async send(
    memberId: string,
    callerAuthorization: string | undefined,
    request: (authorization: string | undefined) => Promise<HttpCallResponse>,
  ): Promise<HttpCallResponse> {
    const sentToken = this.#token;
    const [first, ...others] = this.#candidates(callerAuthorization);
    let response = await request(first);
    for (const authorization of others) if (rejectsCredentials(response)) response = await request(authorization);
    if (rejectsCredentials(response) && this.#tokenFile !== undefined) {
      this.#token = await this.#tokenFile.read();
      if (this.#token !== sentToken) response = await request(`Bearer ${this.#token}`);
    }
    if (!rejectsCredentials(response)) this.#rejecting.delete(memberId);
    else if (!this.#rejecting.has(memberId)) {
      this.#rejecting.add(memberId);
      this.#warn(`${memberId} rejects this node's cache requests (status ${response.status}): ${credentialAdvice}`);
    }
    return response;
  }
}
