/**
 * @module
 * `tx.list` admits no phantom. Clients insert, change and delete the keys of one range, while keys expire and responses
 * are lost. Each commit stores what its run has listed, and the store's history shows what the range then had.
 */

import { expect } from "chai";
import { describe, it } from "mocha";
import { Random } from "../../../../scripts/stage/random.ts";
import { type BalsaClient, type OpenTransaction, type RangeCompare, textOf } from "../../../../src/client/index.ts";
import { type SimulatedProcess, SimulatedProcesses } from "../../../support/client/simulated-processes.ts";
import { testSeed } from "../../../support/host/seed.ts";

const range = { prefix: "r/" };
const keys = Array.from({ length: 6 }, (_, at) => `r/${at}`);
const writers = 3;
const callsPerWriter = 40;

/** What a run has listed, and when. Each value is written once, so it stands for its revision. */
interface Observation {
  readonly pairs: readonly string[];
  readonly nowMs: number;
}

/** Weakens the compare of a commit on its way to the node. */
type PlantedBug = (compare: RangeCompare, observer: BalsaClient) => Promise<Partial<RangeCompare>>;

const pairOf = ({ key, value }: Record<"key" | "value", Uint8Array>): string => `${textOf(key)}=${textOf(value)}`;

class History {
  readonly violations: string[] = [];
  runs = 0;
  readonly #processes: SimulatedProcesses;
  readonly #observer: BalsaClient;
  readonly #random = new Random(testSeed);
  #values = 0;

  constructor(processes: SimulatedProcesses) {
    this.#processes = processes;
    this.#observer = processes.add().client;
  }

  async play(bug?: PlantedBug): Promise<void> {
    let isRunning = true;
    const calls = Array.from({ length: writers }, async (_, writer) => {
      const process = this.#processes.add({ timeoutMs: 60_000 });
      if (bug !== undefined) this.#plant(process, bug);
      for (let call = 0; call < callsPerWriter; call++) await this.#call(process, `seen/${writer}/${call}`);
    });
    const ended = Promise.all(calls).finally(() => (isRunning = false));
    const tick = async (): Promise<void> => {
      for (; isRunning;) await this.#processes.clock.advance(20);
    };
    await Promise.all([ended, tick()]);
    await this.#checkCommits();
  }

  #plant(process: SimulatedProcess, bug: PlantedBug): void {
    const send = process.request.bind(process);
    const weakened = new Map<string, string>();
    process.request = async (request) => {
      const text = textOf(request.body ?? new Uint8Array(0));
      if (!text.includes("seen/")) return await send(request);
      const commit = JSON.parse(text) as { if: Partial<RangeCompare>[] };
      for (const compare of commit.if)
        if (compare.range !== undefined) Object.assign(compare, await bug(compare as RangeCompare, this.#observer));
      // A repeat needs the same body.
      const body = weakened.get(text) ?? JSON.stringify(commit);
      weakened.set(text, body);
      return await send({ ...request, body: Buffer.from(body) });
    };
  }

  async #call(process: SimulatedProcess, record: string): Promise<void> {
    const random = this.#random;
    if (random.below(4) === 0) process.onNext((body) => body.includes(record), "lose response");
    await process.client.transact(async (tx) => {
      this.runs++;
      if (random.below(2) === 0) await tx.get("first");
      if (random.below(4) === 0) await this.#interfere();
      const pairs = (await tx.list(range)).map(pairOf);
      tx.putJson(record, { pairs, nowMs: this.#processes.clock.now() } satisfies Observation);
      if (random.below(4) === 0) await this.#interfere();
      if (random.below(4) === 0) await new Promise((resolve) => process.clock.setTimer(50, () => resolve(undefined)));
      if (random.below(2) === 0) this.#change(tx);
    });
  }

  /** One change, or two in one revision, as a deletion and an insertion. */
  async #interfere(): Promise<void> {
    await this.#observer.transact((tx) => {
      for (let changes = 1 + this.#random.below(2); changes > 0; changes--) this.#change(tx);
    });
  }

  #change(tx: OpenTransaction): void {
    const key = this.#random.pick(keys);
    const lifeMs = this.#random.pick([-10, 30, 100, 3_600_000, 3_600_000]);
    const expires = new Date(this.#processes.clock.now() + lifeMs);
    if (this.#random.below(5) < 2) tx.delete(key);
    else tx.putJson(key, ++this.#values, { expires });
  }

  async #checkCommits(): Promise<void> {
    const { items: records } = await this.#observer.listPage({ prefix: "seen/" });
    expect(records.map(({ version }) => version)).to.deep.equal(Array(writers * callsPerWriter).fill(1));
    for (const { key, value, modRevision } of records) {
      const { pairs, nowMs } = JSON.parse(textOf(value)) as Observation;
      const before =
        modRevision === 1 ? [] : (await this.#observer.listPage(range, { revision: modRevision - 1 })).items;
      // A key that had expired may be deleted later.
      const stored = before.filter((item) => Number(item.expires) > nowMs || pairs.includes(pairOf(item))).map(pairOf);
      if (stored.join() !== pairs.join())
        this.violations.push(`${textOf(key)} saw [${pairs.join()}], not [${stored.join()}]`);
    }
  }
}

async function played(bug?: PlantedBug): Promise<History> {
  const processes = await SimulatedProcesses.start(Date.UTC(2030, 0, 1));
  try {
    const history = new History(processes);
    await history.play(bug);
    return history;
  } finally {
    await processes.close();
  }
}

describe(`histories of tx.list, seed ${testSeed}`, () => {
  it("have no phantom: each commit has seen the range as it was at the revision before", async () => {
    const { violations, runs } = await played();
    expect(violations).to.deep.equal([]);
    expect(runs, "some runs had conflicts").to.be.above(writers * callsPerWriter);
  });

  const bugs: Record<string, PlantedBug> = {
    "misses deletions": async ({ count }, observer) => ({ count: Math.min(count, await observer.count(range)) }),
    "only counts": () => Promise.resolve({ modRevisionMax: Number.MAX_SAFE_INTEGER }),
  };
  for (const [what, bug] of Object.entries(bugs))
    it(`show a compare that ${what}`, async () => {
      expect((await played(bug)).violations).not.to.deep.equal([]);
    });
});
