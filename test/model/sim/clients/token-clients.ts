/**
 * @module
 * The tokens that simulated clients share. A few names are repeatedly created and revoked while clients write with
 * them.
 *
 * A node looks a token up in its own metadata, as in production. It does not authorize the write: the state machine
 * alone must reject what the token does not permit.
 */

import type { IngressRequest, RequestOutcome } from "../../../../src/actors/ingress/request.ts";
import { decode, encode } from "../../../../src/base/cbor/codec.ts";
import type { Operation } from "../../../../src/kv/command.ts";
import { decodeToken, tokenHashBytes, tokenToWire } from "../../../../src/kv/token.ts";
import { type Grant, principalOf, scopedTo } from "../../../../src/server/service/auth/token-table.ts";
import type { SimulatedProcess } from "../node/process.ts";
import type { Random } from "../random.ts";
import type { World } from "../world.ts";
import type { SendRequest } from "./lease-clients.ts";

const names = ["one", "two", "three"] as const;
const prefixes = ["", "key", "key0", "held", "held1", "held2", "pair"] as const;
const lifeUs = [50_000, 3_000_000] as const;
/**
 * The fraction of requests with a token. It is lower for requests that create tokens and leases, or too few would
 * exist.
 */
const tokenShare = 0.5;
const tokenShareOfCreates = 0.1;
/** The fraction of those requests that use a replaced token. */
const oldShare = 0.15;

/** The hash of the secret that a request carries; null for no token. */
export type Secret = Uint8Array | null;

export class SimulatedTokens {
  readonly #world: World;
  readonly #random: Random;
  readonly #send: SendRequest;
  /** The newest token of each name. `#old` holds replaced ones. */
  readonly #newest = new Map<string, Uint8Array>();
  #old: Uint8Array[] = [];
  #created = 0;
  #last: SimulatedProcess | null = null;

  constructor(world: World, random: Random, send: SendRequest) {
    this.#world = world;
    this.#random = random;
    this.#send = send;
  }

  start(): void {
    for (const name of names) this.#create(name);
  }

  draw(random: Random, request: IngressRequest | null): Secret {
    const isCreate = request?.kind === "write" && createsTokenOrLease(request.operation);
    if (this.#newest.size === 0 || !random.chance(isCreate ? tokenShareOfCreates : tokenShare)) return null;
    return random.pick(random.chance(oldShare) && this.#old.length > 0 ? this.#old : [...this.#newest.values()]);
  }

  /** Creates the token, revokes it after a while, and repeats. */
  #create(name: string): void {
    const random = this.#random;
    const hash = new Uint8Array(tokenHashBytes);
    new DataView(hash.buffer).setUint32(0, ++this.#created);
    const drawn = (): Uint8Array[] =>
      random.some(prefixes, random.pick([0, 1, 1, 2, 2, 3])).map((prefix) => Buffer.from(prefix));
    const permissions = { read: drawn(), write: drawn(), observe: false, admin: random.chance(0.2) };
    const value = encode(tokenToWire({ hash, endsAtMs: 0, permissions }));
    this.#change(name, value, () => {
      const before = this.#newest.get(name);
      if (before !== undefined) this.#old = [before, ...this.#old].slice(0, names.length);
      this.#newest.set(name, hash);
      this.#after(() => this.#change(name, null, () => this.#create(name)));
    });
  }

  #change(name: string, value: Uint8Array | null, onSettled: () => void): void {
    const expected = value === null ? "present" : "absent";
    const operation = { kind: "metadata", space: "tokens", name: Buffer.from(name), value, expected } as const;
    this.#send({ kind: "write", operation, redirect: false }, this.#last, (_, process) => {
      this.#last = process;
      onSettled();
    });
  }

  #after(work: () => void): void {
    this.#world.schedule.after(this.#random.logUniform(...lifeUs), work);
  }
}

function createsTokenOrLease(operation: Operation): boolean {
  return operation.kind === "metadata" || operation.kind === "leaseGrant";
}

/** Looks the token up at the node. Undefined means a 401 response. */
export function grantAt({ ingress }: SimulatedProcess, secret: Uint8Array): Grant | undefined {
  for (const [name, { index, value }] of ingress.metadata.list("tokens")) {
    const token = decodeToken(value, { decode });
    if (token !== undefined && Buffer.compare(token.hash, secret) === 0) return { name, index, token };
  }
  return undefined;
}

/** The request as its route submits it. A keep-alive with a token gets its own command. */
export function withGrant(request: IngressRequest, grant: Grant): IngressRequest {
  const principal = principalOf(grant);
  if (request.kind === "write") {
    const { idempotency, ...write } = request;
    return { ...write, principal, ...(idempotency && { idempotency: scopedTo(grant, idempotency) }) };
  }
  if (request.kind !== "keepAlive") return request;
  const { leaseId, redirect } = request;
  return { kind: "write", operation: { kind: "leaseKeepAlive", leaseIds: [leaseId] }, principal, redirect };
}

export const unauthenticated: RequestOutcome = {
  kind: "refused",
  code: "UNAUTHENTICATED",
  detail: "the token is not known",
};
