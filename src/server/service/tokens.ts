/**
 * @module
 * Creating, listing and revoking tokens. A secret is returned once, to the creator, and is not stored.
 */

import { createHash } from "node:crypto";
import { decode, encode } from "../../base/cbor/codec.ts";
import { BalsaError } from "../../base/errors/balsa-error.ts";
import type { Operation } from "../../kv/command.ts";
import type { MetadataChange } from "../../kv/metadata.ts";
import { decodeToken, type Token, tokenToWire } from "../../kv/token.ts";
import type { Call } from "./auth/access.ts";
import { makeSecret } from "./auth/secret.ts";
import { type Dispatcher, plainWrite } from "./dispatcher.ts";
import { errorOfResult } from "./errors.ts";
import type { ServiceOptions } from "./options.ts";

/** How long an expired token is still listed, so that an operator can see why it is rejected. */
const expiredRetentionMs = 24 * 60 * 60 * 1000;
/** Maximum expired tokens that are deleted with each new token. */
const deletedMax = 16;

/** A token without the hash of its secret. */
export interface ListedToken extends Omit<Token, "hash"> {
  readonly name: string;
}

export class TokenService {
  readonly #dispatcher: Dispatcher;

  constructor(dispatcher: Dispatcher) {
    this.#dispatcher = dispatcher;
  }

  /** Whether requests may or must have a token. */
  get mode(): ServiceOptions["tokens"] {
    return this.#dispatcher.options.tokens;
  }

  create(call: Call, { name, endsAtMs, permissions }: ListedToken, onCreated: (secret: string) => void): void {
    call.authorize({ kind: "admin" });
    this.#deleteExpired(call, name);
    const secret = makeSecret();
    const value = encode(tokenToWire({ hash: createHash("sha256").update(secret).digest(), endsAtMs, permissions }));
    this.#dispatcher.write(call, tokenOperation(name, value, "absent"), plainWrite, (_, _revision, result) => {
      if (result.kind === "metadataRejected" && result.reason === "present")
        throw new BalsaError("TOKEN_EXISTS", `there is a token ${JSON.stringify(name)}`);
      if (result.kind !== "metadataItemChanged") throw new BalsaError(...errorOfResult(result, false));
      onCreated(secret);
    });
  }

  /** Lists this node's copy of the tokens, which is at least as fresh as its state. */
  list(call: Call): readonly ListedToken[] {
    call.authorize({ kind: "admin" });
    call.requireCurrent();
    const tokens = [...this.#dispatcher.backend.metadata.list("tokens")].flatMap(([name, { value }]) => {
      const token = decodeToken(value, { decode });
      return token === undefined ? [] : [{ name, endsAtMs: token.endsAtMs, permissions: token.permissions }];
    });
    return tokens.sort((one, other) => (one.name < other.name ? -1 : 1));
  }

  revoke(call: Call, name: string, onRevoked: () => void): void {
    this.#dispatcher.write(call, tokenOperation(name, null, "present"), plainWrite, (_, _revision, result) => {
      if (result.kind === "metadataRejected" && result.reason === "absent") throw unknownToken(name);
      if (result.kind !== "metadataItemChanged") throw new BalsaError(...errorOfResult(result, false));
      onRevoked();
    });
  }

  /**
   * Deletes expired tokens to free capacity: a few old ones at a time, and at once the one whose name is being reused.
   */
  #deleteExpired(call: Call, newName: string): void {
    const { backend, options } = this.#dispatcher;
    const nowMs = (backend.leaderClock ?? options.clock).now();
    let deleted = 0;
    for (const [name, { value, index }] of backend.metadata.list("tokens")) {
      const endsAtMs = decodeToken(value, { decode })?.endsAtMs ?? 0;
      const retainedUntilMs = endsAtMs + (name === newName ? 0 : expiredRetentionMs);
      if (endsAtMs === 0 || retainedUntilMs > nowMs || (name !== newName && ++deleted > deletedMax)) continue;
      this.#dispatcher.propose(call, tokenOperation(name, null, index));
    }
  }
}

function tokenOperation(name: string, value: Uint8Array | null, expected: MetadataChange["expected"]): Operation {
  return { kind: "metadata", space: "tokens", name: Buffer.from(name), value, expected };
}

export function unknownToken(name: string): BalsaError {
  return new BalsaError("TOKEN_NOT_FOUND", `there is no token ${JSON.stringify(name.slice(0, 128))}`);
}
