/**
 * @module
 * The credentials with which a cache authenticates to the caches of other members.
 */

import type { TokenMode } from "../../actors/protocol/config.ts";
import { TokenFile } from "../../base/tls/token-file.ts";
import type { HttpCallResponse } from "./http-call.ts";

export interface PeerCredentialOptions {
  readonly tokens: TokenMode;
  readonly nodeToken?: string | undefined;
  readonly nodeTokenFile?: string | undefined;
  readonly warn: (message: string) => void;
}

export const credentialAdvice =
  "give this node a certificate (--peer-tls-cert, with HTTPS) or an admin's token (--token-file, nodeToken)";

export function isRejected({ status }: HttpCallResponse): boolean {
  return status === 401 || status === 403;
}

export class PeerCredentials {
  readonly #warn: (message: string) => void;
  readonly #isTokenFirst: boolean;
  readonly #tokenFile: TokenFile | undefined;
  #token: string | undefined;
  /** Ids of the members that rejected the last request. Each is logged once. */
  readonly #rejecting = new Set<string>();

  constructor({ tokens, nodeToken, nodeTokenFile, warn }: PeerCredentialOptions) {
    this.#warn = warn;
    this.#token = nodeToken;
    this.#tokenFile = TokenFile.of(nodeTokenFile, nodeToken);
    // Members usually have the same mode, so the first value usually works.
    this.#isTokenFirst = tokens === "required";
  }

  /** This node's own `Authorization` values. Without the header, a member checks the certificate, if anything. */
  get #own(): readonly (string | undefined)[] {
    const bearer = this.#token === undefined ? [] : [`Bearer ${this.#token}`];
    return this.#isTokenFirst ? [...bearer, undefined] : [undefined, ...bearer];
  }

  /**
   * Sends a request with the caller's token, then with each of this node's credentials, until the member accepts one.
   * This node has authorized the caller already. Resolves with the last response.
   */
  async send(
    memberId: string,
    callerAuthorization: string | undefined,
    request: (authorization: string | undefined) => Promise<HttpCallResponse>,
  ): Promise<HttpCallResponse> {
    const sentToken = this.#token;
    const [first, ...others] = callerAuthorization === undefined ? this.#own : [callerAuthorization, ...this.#own];
    let response = await request(first);
    for (const authorization of others) if (isRejected(response)) response = await request(authorization);
    if (isRejected(response) && this.#tokenFile !== undefined) {
      this.#token = await this.#tokenFile.read();
      if (this.#token !== sentToken) response = await request(`Bearer ${this.#token}`);
    }
    if (!isRejected(response)) this.#rejecting.delete(memberId);
    else if (!this.#rejecting.has(memberId)) {
      this.#rejecting.add(memberId);
      this.#warn(`${memberId} rejects this node's cache requests (status ${response.status}): ${credentialAdvice}`);
    }
    return response;
  }
}
