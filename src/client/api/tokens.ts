/**
 * @module
 * The tokens of a cluster, as an administrator's client makes and revokes them.
 */

import { type JsonObject, successOf } from "../call/response.ts";
import { checkName } from "../check/value.ts";
import { about } from "../support/refusal.ts";
import type { AskCluster } from "./members.ts";

export interface TokenRights {
  /** Prefixes of keys; the empty one is every key. */
  readonly read?: readonly string[];
  readonly write?: readonly string[];
  /** Status, metrics and members. */
  readonly observe?: boolean;
  /** Everything. */
  readonly admin?: boolean;
  /** After which it is over, as `90d`; without it, never. */
  readonly ttl?: string;
}

export interface TokenInfo {
  readonly name: string;
  /** Prefixes that are not UTF-8 come as `{ prefixBase64 }`. */
  readonly read: readonly (string | { readonly prefixBase64: string })[];
  readonly write: readonly (string | { readonly prefixBase64: string })[];
  readonly observe: boolean;
  readonly admin: boolean;
  /** ISO 8601; null when it has no end. */
  readonly expiresAt: string | null;
}

/** Every call throws a BalsaError and nothing else. */
export class Tokens {
  readonly #ask: AskCluster;

  constructor(ask: AskCluster) {
    this.#ask = ask;
  }

  /** `token` is the secret: it is said this once, and stored nowhere. */
  async create(name: string, rights: TokenRights): Promise<TokenInfo & { readonly token: string }> {
    return await about("tokens.create", name, async () => {
      const fields = successOf(await this.#ask("POST", "/token", { name, ...rights }));
      return { ...tokenOf(fields), token: String(fields["token"]) };
    });
  }

  async list(): Promise<readonly TokenInfo[]> {
    return await about("tokens.list", undefined, async () => {
      const { tokens } = successOf(await this.#ask("GET", "/token"));
      return Array.isArray(tokens) ? tokens.map(tokenOf) : [];
    });
  }

  /** Resolves once it is in force at the node that answered; others follow within a second. */
  async revoke(name: string): Promise<void> {
    await about("tokens.revoke", name, async () => {
      checkName("the name", name);
      successOf(await this.#ask("DELETE", `/token/${encodeURIComponent(name)}`));
    });
  }
}

function tokenOf(value: JsonObject): TokenInfo {
  const { name, read, write, observe, admin, expiresAt } = value;
  return {
    name: String(name),
    read: Array.isArray(read) ? read : [],
    write: Array.isArray(write) ? write : [],
    observe: observe === true,
    admin: admin === true,
    expiresAt: typeof expiresAt === "string" ? expiresAt : null,
  };
}
