/**
 * @module
 * The cluster's tokens by the hashes of their secrets, and the principal that a token's writes carry into the log.
 */

import { createHash, timingSafeEqual } from "node:crypto";
import type { MetadataView } from "../../../actors/ingress/metadata.ts";
import type { Clock } from "../../../base/async/clock.ts";
import { decode } from "../../../base/cbor/codec.ts";
import type { Idempotency, Principal } from "../../../kv/command.ts";
import { requestHashBytes } from "../../../kv/limits.ts";
import type { MetadataItem } from "../../../kv/metadata.ts";
import { decodeToken, type Token } from "../../../kv/token.ts";
import type { Credential } from "./credential.ts";

/** A token that a request was sent with. */
export interface Grant {
  readonly name: string;
  /** `MetadataItem.index`, which distinguishes it from an earlier or later token of the same name. */
  readonly index: number;
  readonly token: Token;
}

export class TokenTable {
  readonly #metadata: MetadataView;
  readonly #clock: Clock;
  /** Keyed by a prefix of the hash. The full hash is compared afterwards, in constant time. */
  #byHash: Map<string, Grant> | undefined = undefined;
  #version = 0;

  constructor(metadata: MetadataView, clock: Clock) {
    this.#clock = clock;
    this.#metadata = metadata;
    metadata.onChange("tokens", () => {
      this.#byHash = undefined;
      this.#version++;
    });
  }

  /** Undefined if there is no such token, or it has expired. */
  grantOf(credential: Credential): Grant | undefined {
    if (credential.cachedLookup?.version !== this.#version)
      credential.cachedLookup = { version: this.#version, grant: this.#find(credential.hash) };
    const grant = credential.cachedLookup.grant as Grant | undefined;
    return grant !== undefined && !this.#isExpired(grant.token) ? grant : undefined;
  }

  /** Whether the token still exists and has not expired. */
  isValid({ name, index, token }: Grant): boolean {
    return this.#metadata.get("tokens", name)?.index === index && !this.#isExpired(token);
  }

  /** Whether there is no token, not even an expired one. */
  get isEmpty(): boolean {
    return this.#metadata.list("tokens").size === 0;
  }

  /** Whether there is a valid admin token. */
  get hasAdmin(): boolean {
    return [...this.#table().values()].some(({ token }) => token.permissions.admin && !this.#isExpired(token));
  }

  #isExpired({ endsAtMs }: Token): boolean {
    return endsAtMs !== 0 && endsAtMs <= this.#clock.now();
  }

  #find(hash: Buffer): Grant | undefined {
    const grant = this.#table().get(hashPrefixOf(hash));
    return grant !== undefined && timingSafeEqual(grant.token.hash, hash) ? grant : undefined;
  }

  #table(): Map<string, Grant> {
    this.#byHash ??= new Map([...this.#metadata.list("tokens")].flatMap(entryOf));
    return this.#byHash;
  }
}

function entryOf([name, { index, value }]: [string, MetadataItem]): [string, Grant][] {
  const token = decodeToken(value, { decode });
  return token === undefined ? [] : [[hashPrefixOf(token.hash), { name, index, token }]];
}

function hashPrefixOf(hash: Uint8Array): string {
  return Buffer.from(hash.subarray(0, 12)).toString("latin1");
}

export function principalOf({ name, index }: Grant): Principal {
  return { token: Buffer.from(name), index };
}

/**
 * Scopes a request id to the token that sent it. The same Idempotency-Key from another token is a different key. A
 * session's id is known only to its client, and the same number from another token is a different request.
 */
export function scopedTo(grant: Grant | undefined, idempotency: Idempotency): Idempotency {
  if (grant === undefined) return idempotency;
  const { key, requestHash, position } = idempotency;
  if (position === undefined) return { key: hashOf(grant, key), requestHash };
  return { key, requestHash: hashOf(grant, requestHash).subarray(0, requestHashBytes), position };
}

function hashOf({ name, index }: Grant, bytes: Uint8Array): Buffer {
  return createHash("sha256")
    .update(JSON.stringify([name, index]))
    .update(bytes)
    .digest();
}
