/**
 * @module
 * Sends one seeded sequence of requests to etcd and to Balsa, and collects the differences between their responses.
 */

import type { Etcd3, IWatchCreateRequest } from "etcd3";
import { Random } from "../../../scripts/stage/random.ts";
import { messageOf } from "../../../src/base/errors/caught.ts";
import { differenceOf, render } from "./difference.ts";
import { hasOverlookedConflict, withoutCompactedDetails } from "./known-differences.ts";
import { Requests } from "./requests.ts";
import { WatchStream } from "./watch-stream.ts";

interface Side {
  readonly connection: Etcd3;
  readonly watches: WatchStream;
}

export interface Outcome {
  readonly differences: readonly string[];
  /** How often etcd gave each kind of response: `Put` for a success, `Put: 3 INVALID_ARGUMENT: …` for an error. */
  readonly responses: ReadonlyMap<string, number>;
}

const watchesMax = 5;
const allKeys = { key: Buffer.of(0), range_end: Buffer.of(0) };

/** Both stores must be empty. The sequence ends early once their contents differ. */
export async function compareSequence(etcd: Etcd3, balsa: Etcd3, seed: number, steps: number): Promise<Outcome> {
  const open = async (connection: Etcd3): Promise<Side> => ({
    connection,
    watches: await WatchStream.open(connection),
  });
  const sides = [await open(etcd), await open(balsa)] as const;
  try {
    return await new Sequence(sides, seed).run(steps);
  } finally {
    for (const { watches } of sides) watches.close();
  }
}

class Sequence {
  readonly #sides: readonly [Side, Side];
  readonly #random: Random;
  readonly #requests: Requests;
  readonly #differences: string[] = [];
  readonly #responses = new Map<string, number>();
  /** The open watches, by id. */
  readonly #watches = new Map<string, IWatchCreateRequest>();
  #step = 0;

  constructor(sides: readonly [Side, Side], seed: number) {
    this.#sides = sides;
    this.#random = new Random(seed);
    this.#requests = new Requests(this.#random);
  }

  async run(steps: number): Promise<Outcome> {
    const outcome = { differences: this.#differences, responses: this.#responses };
    const actions = this.#actions().flatMap(([weight, action]) => Array.from({ length: weight }, () => action));
    for (this.#step = 1; this.#step <= steps; this.#step++) {
      const known = this.#differences.length;
      await this.#random.pick(actions)();
      if (this.#differences.length > known && !(await this.#haveSameContents())) return outcome;
    }
    await this.#compareEvents();
    await this.#haveSameContents();
    return outcome;
  }

  /** Each with its weight. */
  #actions(): readonly (readonly [number, () => Promise<unknown>])[] {
    const requests = this.#requests;
    return [
      [20, () => this.#call("Range", requests.range(), ({ kv }, request) => kv.range(request))],
      [22, () => this.#call("Put", requests.put(), ({ kv }, request) => kv.put(request))],
      [4, () => this.#call("DeleteRange", requests.deleteRange(), ({ kv }, request) => kv.deleteRange(request))],
      [34, () => this.#txn()],
      [2, () => this.#compact()],
      [5, () => this.#call("LeaseGrant", requests.grant(), ({ leaseClient }, body) => leaseClient.leaseGrant(body))],
      [
        2,
        () => this.#call("LeaseRevoke", requests.leaseId(), ({ leaseClient }, ID) => leaseClient.leaseRevoke({ ID })),
      ],
      [2, () => this.#call("LeaseTimeToLive", requests.leaseId(), timeToLive)],
      [1, () => this.#call("LeaseKeepAlive", requests.leaseId(), keepAlive)],
      [1, () => this.#call("LeaseLeases", {}, leases)],
      [5, () => (this.#watches.size < watchesMax ? this.#createWatch() : this.#cancelWatch())],
    ];
  }

  /** Returns etcd's response, or undefined for an error. */
  async #compare<T>(name: string, request: unknown, send: (side: Side) => Promise<T>): Promise<T | undefined> {
    const attempt = (side: Side) =>
      send(side).then(
        (response) => ({ response, failure: undefined }),
        (cause: unknown) => ({ response: undefined, failure: messageOf(cause) }),
      );
    const [etcd, balsa] = await Promise.all([attempt(this.#sides[0]), attempt(this.#sides[1])]);
    const difference = differenceOf(etcd.failure ?? etcd.response, balsa.failure ?? balsa.response);
    if (difference !== undefined) {
      const { revision, compacted } = this.#requests;
      const state = `step ${this.#step}, revision ${revision}, compacted ${compacted}`;
      this.#differences.push(`${name}: ${difference}\n  ${state}: ${render(request)}`);
    }
    const kind = etcd.failure === undefined ? name : `${name}: ${etcd.failure}`;
    this.#responses.set(kind, (this.#responses.get(kind) ?? 0) + 1);
    return etcd.response;
  }

  /** A unary call. Returns whether it succeeded on etcd. */
  async #call<Request>(
    name: string,
    request: Request,
    send: (connection: Etcd3, request: Request) => Promise<{ readonly header: { readonly revision: string } }>,
  ): Promise<boolean> {
    const response = await this.#compare(name, request, ({ connection }) => send(connection, request));
    if (response !== undefined) this.#requests.revision = Number(response.header.revision);
    return response !== undefined;
  }

  async #haveSameContents(): Promise<boolean> {
    const known = this.#differences.length;
    await this.#call("all keys", allKeys, ({ kv }, request) => kv.range(request));
    return this.#differences.length === known;
  }

  async #txn(): Promise<void> {
    const request = this.#requests.txn();
    const mayChangeTwice = hasOverlookedConflict(request);
    while (mayChangeTwice && this.#watches.size > 0) await this.#cancelWatch();
    await this.#call("Txn", request, ({ kv }) => kv.txn(request));
    if (mayChangeTwice) this.#requests.changedTwice = this.#requests.revision;
  }

  async #compact(): Promise<void> {
    // Whether a compaction overtakes a watch would depend on timing.
    await this.#compareEvents();
    const request = { revision: Math.max(1, this.#requests.someRevision()), physical: true };
    if (await this.#call("Compact", request, ({ kv }) => kv.compact(request))) {
      this.#requests.compacted = request.revision;
    }
  }

  async #createWatch(): Promise<void> {
    const request = this.#requests.watch();
    const created = await this.#compare("Watch", request, ({ watches }) =>
      watches.request({ create_request: request }),
    );
    if (created === undefined || created.canceled) return;
    const start = Number(request.start_revision ?? 0);
    if (start === 0 || start >= this.#requests.compacted) return void this.#watches.set(created.watch_id, request);
    await this.#compare("compacted watch", request, ({ watches }) => watches.nextNotice());
  }

  async #cancelWatch(): Promise<void> {
    await this.#compareEvents();
    const request = { watch_id: this.#random.pick([...this.#watches.keys()]) };
    this.#watches.delete(request.watch_id);
    await this.#compare("cancel watch", request, ({ watches }) => watches.request({ cancel_request: request }));
  }

  /** First puts and deletes the first key of each watch, so that each has a last event to wait for. */
  async #compareEvents(): Promise<void> {
    const requests = this.#requests;
    const keyOf = ({ key }: IWatchCreateRequest): Buffer => (key?.length ? key : Buffer.of(0));
    const watches = [...this.#watches];
    if (watches.length === 0) return;
    const keys = [...new Map(watches.map(([, watch]) => [keyOf(watch).toString("hex"), keyOf(watch)])).values()];
    const latestStart = Math.max(...watches.map(([, watch]) => Number(watch.start_revision ?? 0)));
    const write = (success: object[]) => this.#call("Txn", { success }, ({ kv }, request) => kv.txn(request));
    do await write(keys.map((key) => ({ request_put: { key } })));
    while (requests.revision < latestStart);
    await write(keys.map((key) => ({ request_delete_range: { key } })));
    for (const [id, watch] of watches) {
      const [noPut, noDelete] = (["Noput", "Nodelete"] as const).map((filter) => watch.filters?.includes(filter));
      const last = noDelete ? (noPut ? undefined : requests.revision - 1) : requests.revision;
      await this.#compare("events", watch, async (side) =>
        withoutCompactedDetails(await side.watches.takeEvents(id, last), requests.compacted),
      );
    }
  }
}

/** The remaining time depends on the clock, and etcd lists the keys in any order. */
async function timeToLive({ leaseClient }: Etcd3, ID: string) {
  const response = await leaseClient.leaseTimeToLive({ ID, keys: true });
  const isRunning = Number(response.TTL) > 0 && Number(response.TTL) <= Number(response.grantedTTL);
  const keys = response.keys.toSorted((a, b) => a.compare(b));
  return { ...response, TTL: isRunning ? "running" : response.TTL, keys };
}

async function leases({ leaseClient }: Etcd3) {
  const response = await leaseClient.leaseLeases();
  return { ...response, leases: response.leases.map(({ ID }) => ID).sort() };
}

async function keepAlive({ leaseClient }: Etcd3, ID: string): Promise<{ header: { revision: string } }> {
  const stream = await leaseClient.leaseKeepAlive();
  try {
    return await new Promise((resolve, reject) => stream.on("data", resolve).on("error", reject).write({ ID }));
  } finally {
    stream.end();
  }
}
