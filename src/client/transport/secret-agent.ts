/**
 * @module
 * The HTTPS agent of a client that holds the cluster's secret. It is loaded on first use.
 */

import { Agent, type AgentOptions } from "node:https";
import { createSecureContext } from "node:tls";
import type { ClusterSecret } from "../../base/tls/cluster-secret.ts";
import { checkIsNode } from "../../base/tls/node-identity.ts";
import { SecretCredentials } from "../../base/tls/secret-credentials.ts";

/** Presents an admin's certificate, and accepts only nodes that hold the secret. */
export class SecretAgent extends Agent {
  readonly #credentials: SecretCredentials;

  private constructor(credentials: SecretCredentials, options: AgentOptions) {
    super({
      ...options,
      secureContext: createSecureContext(credentials.newest),
      rejectUnauthorized: true,
      checkServerIdentity: checkIsNode,
      // A resumed session would keep the certificate that it started with.
      maxCachedSessions: 0,
    });
    this.#credentials = credentials;
  }

  static async create(secret: ClusterSecret, options: AgentOptions): Promise<SecretAgent> {
    return new SecretAgent(await SecretCredentials.issue(secret, "admin"), options);
  }

  /** Applies to new connections. Called before each request, so the client needs no timer. */
  async renewIfDue(): Promise<void> {
    if (await this.#credentials.renewIfDue())
      this.options.secureContext = createSecureContext(this.#credentials.newest);
  }
}
