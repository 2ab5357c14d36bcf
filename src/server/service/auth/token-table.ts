/**
 * @module
 * The cluster's tokens by the hashes of their secrets, and the principal that a token's writes carry into the log.
 */

import { createHash, timingSafeEqual } from "node:crypto";
import type { SettingsView } from "../../../actors/ingress/settings.ts";
import { decode } from "../../../base/cbor/codec.ts";
import type { Idempotency, Principal } from "../../../kv/command.ts";
import { requestHashBytes } from "../../../kv/limits.ts";
import type { Setting } from "../../../kv/setting.ts";
import { decodeToken, type Token } from "../../../kv/token.ts";
import type { Credential } from "./credential.ts";

/** A token that a request was sent with. */
export interface Grant {
  readonly name: string;
  /** `Setting.index`: tells it from an earlier or later one of that name. */
  readonly index: number;
  readonly token: Token;
}

export class TokenTable {
  readonly #settings: SettingsView;
  /** By the first bytes of their hashes; the whole is compared afterwards, in constant time. */
  #byHash: Map<string, Grant> | undefined = undefined;
  #version = 0;

  constructor(settings: SettingsView) {
    this.#settings = settings;
    settings.onChange("tokens", () => {
      this.#byHash = undefined;
      this.#version++;
    });
  }

  /** Undefined when there is no such token, or its end has come. */
  grantOf(credential: Credential): Grant | undefined {
    if (credential.found?.version !== this.#version)
      credential.found = { version: this.#version, grant: this.#find(credential.hash) };
    const grant = credential.found.grant as Grant | undefined;
    return grant !== undefined && !isOver(grant.token) ? grant : undefined;
  }

  /** Whether it is still there, and its end has not come. */
  isValid({ name, index, token }: Grant): boolean {
    return this.#settings.get("tokens", name)?.index === index && !isOver(token);
  }

  /** Whether there is none, not even one that is over. */
  get isEmpty(): boolean {
    return this.#settings.list("tokens").size === 0;
  }

  /** Whether there is one that may do everything. */
  get hasAdmin(): boolean {
    return [...this.#table().values()].some(({ token }) => token.rights.admin && !isOver(token));
  }

  #find(hash: Buffer): Grant | undefined {
    const grant = this.#table().get(startOf(hash));
    return grant !== undefined && timingSafeEqual(grant.token.hash, hash) ? grant : undefined;
  }

  #table(): Map<string, Grant> {
    this.#byHash ??= new Map([...this.#settings.list("tokens")].flatMap(entryOf));
    return this.#byHash;
  }
}

function entryOf([name, { index, value }]: [string, Setting]): [string, Grant][] {
  const token = decodeToken(value, { decode });
  return token === undefined ? [] : [[startOf(token.hash), { name, index, token }]];
}

function startOf(hash: Uint8Array): string {
  return Buffer.from(hash.subarray(0, 12)).toString("latin1");
}

function isOver({ endsAtMs }: Token): boolean {
  return endsAtMs !== 0 && endsAtMs <= Date.now();
}

export function principalOf({ name, index }: Grant): Principal {
  return { token: Buffer.from(name), index };
}

/**
 * A name of a write belongs to the token that sent it. The same Idempotency-Key of another token is another key. A session
 * has an id that only its client knows, and a number in it that another token sends is another request.
 */
export function ownedBy(grant: Grant | undefined, idempotency: Idempotency): Idempotency {
  if (grant === undefined) return idempotency;
  const { key, requestHash, place } = idempotency;
  if (place === undefined) return { key: hashOf(grant, key), requestHash };
  return { key, requestHash: hashOf(grant, requestHash).subarray(0, requestHashBytes), place };
}

function hashOf({ name, index }: Grant, bytes: Uint8Array): Buffer {
  return createHash("sha256")
    .update(JSON.stringify([name, index]))
    .update(bytes)
    .digest();
}
