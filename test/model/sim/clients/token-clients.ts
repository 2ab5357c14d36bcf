/**
 * @module
 * Tokens that simulated clients share. They are made, revoked and made anew under few names while others write with them.
 *
 * A node finds a token by its own settings, as in production. It does not judge the write: the state machine must refuse
 * alone what the token has no right to.
 */

import type { IngressRequest, Outcome } from "../../../../src/actors/ingress/request.ts";
import { decode, encode } from "../../../../src/base/cbor/codec.ts";
import type { Operation } from "../../../../src/kv/command.ts";
import { decodeToken, tokenHashBytes, tokenToWire } from "../../../../src/kv/token.ts";
import { type Grant, ownedBy, principalOf } from "../../../../src/server/service/auth/token-table.ts";
import type { SimulatedProcess } from "../node/process.ts";
import type { Random } from "../random.ts";
import type { World } from "../world.ts";
import type { Ask } from "./lease-clients.ts";

const names = ["one", "two", "three"] as const;
const prefixes = ["", "key", "key0", "held", "held1", "held2", "pair"] as const;
const lifeUs = [50_000, 3_000_000] as const;
/** Of the requests, those with a token. Fewer of those that make tokens and leases, or others would have none to use. */
const tokenShare = 0.5;
const tokenShareOfMakers = 0.1;
/** Of those, the ones with a token that was replaced. */
const oldShare = 0.15;

/** What a request is sent with: the hash of a secret. Null: no token. */
export type Secret = Uint8Array | null;

export class SimulatedTokens {
  readonly #world: World;
  readonly #random: Random;
  readonly #ask: Ask;
  /** The newest of each name, and those before. */
  readonly #newest = new Map<string, Uint8Array>();
  #old: Uint8Array[] = [];
  #made = 0;
  #last: SimulatedProcess | null = null;

  constructor(world: World, random: Random, ask: Ask) {
    this.#world = world;
    this.#random = random;
    this.#ask = ask;
  }

  begin(): void {
    for (const name of names) this.#make(name);
  }

  draw(random: Random, request: IngressRequest | null): Secret {
    const isMaker = request?.kind === "write" && isMaking(request.operation);
    if (this.#newest.size === 0 || !random.chance(isMaker ? tokenShareOfMakers : tokenShare)) return null;
    return random.pick(random.chance(oldShare) && this.#old.length > 0 ? this.#old : [...this.#newest.values()]);
  }

  /** Somebody makes it, and revokes it after a while. */
  #make(name: string): void {
    const random = this.#random;
    const hash = new Uint8Array(tokenHashBytes);
    new DataView(hash.buffer).setUint32(0, ++this.#made);
    const drawn = (): Uint8Array[] =>
      random.some(prefixes, random.pick([0, 1, 1, 2, 2, 3])).map((prefix) => Buffer.from(prefix));
    const rights = { read: drawn(), write: drawn(), observe: false, admin: random.chance(0.2) };
    const value = encode(tokenToWire({ hash, endsAtMs: 0, rights }));
    this.#change(name, value, () => {
      const before = this.#newest.get(name);
      if (before !== undefined) this.#old = [before, ...this.#old].slice(0, names.length);
      this.#newest.set(name, hash);
      this.#after(() => this.#change(name, null, () => this.#make(name)));
    });
  }

  #change(name: string, value: Uint8Array | null, onSettled: () => void): void {
    const expected = value === null ? "present" : "absent";
    const operation = { kind: "setting", space: "tokens", name: Buffer.from(name), value, expected } as const;
    this.#ask({ kind: "write", operation, redirect: false }, this.#last, (_, process) => {
      this.#last = process;
      onSettled();
    });
  }

  #after(work: () => void): void {
    this.#world.schedule.after(this.#random.logUniform(...lifeUs), work);
  }
}

function isMaking(operation: Operation): boolean {
  return operation.kind === "setting" || operation.kind === "leaseGrant";
}

/** The token as the node knows it. Undefined: it answers 401. */
export function grantAt({ ingress }: SimulatedProcess, secret: Uint8Array): Grant | undefined {
  for (const [name, { index, value }] of ingress.settings.list("tokens")) {
    const token = decodeToken(value, { decode });
    if (token !== undefined && Buffer.compare(token.hash, secret) === 0) return { name, index, token };
  }
  return undefined;
}

/** A write as its route passes it on. With a token, a lease is kept alive by a command of its own. */
export function withGrant(request: IngressRequest, grant: Grant): IngressRequest {
  const principal = principalOf(grant);
  if (request.kind === "write") {
    const { idempotency, ...write } = request;
    return { ...write, principal, ...(idempotency && { idempotency: ownedBy(grant, idempotency) }) };
  }
  if (request.kind !== "keepAlive") return request;
  const { leaseId, redirect } = request;
  return { kind: "write", operation: { kind: "leaseKeepAlive", leaseIds: [leaseId] }, principal, redirect };
}

export const unauthenticated: Outcome = { kind: "refused", code: "UNAUTHENTICATED", detail: "the token is not known" };
