/**
 * @module
 * Replays the store's history beside a reference, in which a line is an array of ids. It ignores the numbers and
 * counters by which the state machine keeps the order.
 */

import { behindPrefix } from "../../../../src/base/queue-format.ts";
import type { BalsaClient, Change } from "../../../../src/client/index.ts";
import { type Fault, type Folder, faultAt, folderOf, revisionsOf } from "../revisions.ts";
import { ledgerPrefix, queuePrefix, type Value } from "./workload.ts";

export const faultKinds = [
  "takes out of order",
  "takes of a running item",
  "lines without a front",
  "items that vanished without a run",
  "calls of done that did not commit exactly once",
  "additions that are missing, extra or out of order",
  "dead items that were retried out of order",
  "waiting items that were not listed once",
] as const;

/** What must have happened to items of lines, or a run proves little. */
export const eventKinds = [
  "take",
  "repeated attempt",
  "attempt after a crash",
  "death",
  "retry",
  "retry all",
  "retry now",
  "listing",
  "done",
  "return",
  "addition by done",
  "cancel",
  "remove",
  "clear",
] as const;

type FaultKind = (typeof faultKinds)[number];

export class History {
  readonly faults: Fault<FaultKind>[] = [];
  /** How often each of `eventKinds` has happened, and `done by NAME` for each worker. */
  readonly events: Map<string, number> = new Map();
  readonly #values = new Map<string, Value>();
  readonly #lines = new Map<string, string[]>();
  /** By slot, the id of its item. */
  readonly #running = new Map<string, string>();
  /** The items whose position is never due. */
  readonly #behind = new Set<string>();
  /** The dead items, in the order in which they died. */
  readonly #dead = new Set<string>();
  /** The items of lines that the current listing has to show: they have waited since its start. */
  #toList = new Set<string>();
  readonly #ledger = new Map<string, string>();
  readonly #numbers: number[] = [];
  #changes: Change[] = [];

  /** Judges all that has happened so far. `added` has the numbers of the acknowledged items, in order. */
  static async read(client: BalsaClient, added: readonly number[]): Promise<History> {
    const history = new History();
    for await (const changes of revisionsOf(client, 0, `${ledgerPrefix}end`)) history.#applyRevision(changes);
    const at = [...added, undefined].findIndex((number, index) => number !== history.#numbers[index]);
    if (at >= 0)
      history.#fail("additions that are missing, extra or out of order", `${history.#numbers[at]} for ${added[at]}`);
    return history;
  }

  #applyRevision(changes: Change[]): void {
    this.#changes = changes;
    const items = this.#folder(`${queuePrefix}item/`);
    const dead = this.#folder(`${queuePrefix}dead/`);
    this.#applyLedger(items);
    for (const id of items.deletes) this.#end(id);
    for (const id of dead.puts.keys()) {
      this.#leave(id, "death");
      this.#dead.add(id);
    }
    for (const id of dead.deletes) {
      if (!items.deletes.includes(id)) this.#retry(id);
      this.#dead.delete(id);
    }
    const additions = [...items.puts].map(([id, json]) => ({ id, ...(JSON.parse(json) as Value) }));
    for (const { id, ...value } of additions.sort((a, b) => (a.number ?? 0) - (b.number ?? 0))) {
      this.#values.set(id, value);
      if (value.number !== undefined) this.#numbers.push(value.number);
      this.#join(id, value.number === undefined ? "addition by done" : "addition");
    }
    this.#applyTakes();
    this.#checkFronts();
    this.#checkListing();
    this.#changes = [];
  }

  #applyLedger(items: Folder): void {
    const kind = "calls of done that did not commit exactly once";
    for (const [id, attempt] of this.#folder(`${ledgerPrefix}done/`).puts) {
      if (this.#ledger.has(`done/${id}`) || !items.deletes.includes(id)) this.#fail(kind, id);
      this.#count(id, `done by ${attempt.split(" ")[0]}`);
    }
    for (const [id, attempt] of this.#folder(`${ledgerPrefix}confirmed/`).puts)
      if (this.#ledger.get(`done/${id}`) !== attempt) this.#fail(kind, id);
    const { puts, deletes } = this.#folder(ledgerPrefix);
    for (const [name, value] of puts) this.#ledger.set(name, value);
    for (const name of deletes) this.#ledger.delete(name);
  }

  #applyTakes(): void {
    const { puts, deletes } = this.#folder(`${queuePrefix}running/`);
    for (const slot of [...deletes, ...puts.keys()]) this.#running.delete(slot);
    for (const [slot, json] of puts) {
      const { id, attempt, from } = JSON.parse(json) as { id: string; attempt: number; from: string };
      const line = this.#lineOf(id);
      if (line !== undefined && line[0] !== id) this.#fail("takes out of order", `${id} before ${line[0]}`);
      if ([...this.#running.values()].includes(id)) this.#fail("takes of a running item", id);
      this.#running.set(slot, id);
      this.#behind.delete(id);
      this.#toList.delete(id);
      this.#count(id, "take");
      if (attempt > 1) this.#count(id, from.includes("-suspect") ? "attempt after a crash" : "repeated attempt");
    }
  }

  /** After each revision, because the next addition would repair a line that is stuck. */
  #checkFronts(): void {
    for (const [position, json] of this.#folder(`${queuePrefix}index/waiting/`).puts) {
      const { id, attempts } = JSON.parse(json) as { id: string; attempts: number };
      if (this.#ledger.has(`now/${id}`) && attempts > 0 && !position.endsWith("-delayed")) this.#count(id, "retry now");
      if (position.startsWith(behindPrefix)) this.#behind.add(id);
      else this.#behind.delete(id);
    }
    for (const [front] of this.#lines.values())
      if (front !== undefined && this.#behind.delete(front)) this.#fail("lines without a front", front);
  }

  #checkListing(): void {
    const { puts } = this.#folder(ledgerPrefix);
    const [orderingKey, listed] = [puts.get("listing"), puts.get("listed")];
    if (orderingKey !== undefined) {
      const ids = orderingKey === "" ? [...this.#lines.values()].flat() : (this.#lines.get(orderingKey) ?? []);
      const running = new Set(this.#running.values());
      this.#toList = new Set(ids.filter((id) => !running.has(id)));
    }
    if (listed === undefined) return;
    const ids = JSON.parse(listed) as string[];
    for (const id of this.#toList) {
      if (ids.filter((each) => each === id).length !== 1) this.#fail("waiting items that were not listed once", id);
      this.#count(id, "listing");
    }
  }

  #retry(id: string): void {
    const line = this.#lineOf(id);
    const isAll = this.#ledger.has("retry all");
    const first = isAll && line !== undefined ? [...this.#dead].find((each) => this.#lineOf(each) === line) : id;
    if (first !== id) this.#fail("dead items that were retried out of order", `${id} before ${first}`);
    this.#join(id, isAll ? "retry all" : "retry");
  }

  #end(id: string): void {
    const ledger = this.#ledger;
    const removal = ledger.get(`removing/${id}`) ?? ledger.get("removing/*");
    if (ledger.has(`done/${id}`)) return this.#leave(id, "done");
    if (ledger.has(`returned/${id}`)) return this.#leave(id, "return");
    if (removal === undefined) this.#fail("items that vanished without a run", id);
    this.#leave(id, removal ?? "loss");
  }

  #join(id: string, event: string): void {
    this.#lineOf(id)?.push(id);
    this.#count(id, event);
  }

  #leave(id: string, event: string): void {
    const line = this.#lineOf(id);
    if (line === undefined || !line.includes(id)) return;
    this.#toList.delete(id);
    line.splice(line.indexOf(id), 1);
    this.#count(id, event);
  }

  #lineOf(id: string): string[] | undefined {
    const name = this.#values.get(id)?.line;
    if (name === undefined) return undefined;
    if (!this.#lines.has(name)) this.#lines.set(name, []);
    return this.#lines.get(name);
  }

  #folder(prefix: string): Folder {
    return folderOf(this.#changes, prefix);
  }

  #count(id: string, event: string): void {
    if (this.#lineOf(id) !== undefined) this.events.set(event, (this.events.get(event) ?? 0) + 1);
  }

  #fail(kind: FaultKind, what: string): void {
    this.faults.push(faultAt(this.#changes, kind, what));
  }
}
