/**
 * @module
 * Follows each commit, and derives the items' states from the keys that plain queues have too. It reads neither the
 * tickets nor the counters by which the state machine keeps groups and batches.
 */

import { behindPrefix, isDelayed, timeOf } from "../../../../src/base/queue-format.ts";
import { type Change, textOf } from "../../../../src/client/index.ts";
import { BatchReference, type Stored } from "./batch-reference.ts";
import { type GroupItem, GroupReference } from "./group-reference.ts";
import { mainQueue, otherQueue, type Value } from "./guarantees.ts";

/** The changes of one commit below one prefix, by the rest of their keys. */
interface Folder {
  readonly puts: ReadonlyMap<string, string>;
  readonly deletes: readonly string[];
}

export class Reference {
  /** The kinds of events so far. A run that lacks some proves little. */
  readonly events: Set<string> = new Set();
  /** The main queue's items, by id, in the order of their commits. */
  readonly items: Map<string, GroupItem> = new Map();
  /** The keys of all queues. */
  readonly keys: Set<string> = new Set();
  readonly groups: GroupReference = new GroupReference(this.items, this.events);
  readonly batches: BatchReference = new BatchReference(this.events);
  /** By slot, the id of its item. */
  readonly #running = new Map<string, string>();
  /** The current commit: by key, the value of a put, or undefined. */
  #changes: readonly (readonly [string, string | undefined])[] = [];

  get isPaused(): boolean {
    return this.keys.has(`balsa/queue/${mainQueue}/index/paused`);
  }

  /** Throws a `Violation`. */
  apply(changes: readonly Change[], now: number): void {
    this.#changes = changes.map((each) => [
      textOf(each.key),
      each.kind === "put" ? textOf(each.item.value) : undefined,
    ]);
    this.#applyRecords();
    this.#applyEnds();
    this.groups.reopen(now);
    this.#applyAdditions(now);
    this.#applyPositions();
    this.#applyTakes();
    this.batches.endCommit([mainQueue, otherQueue].flatMap((queue) => this.#added(queue)));
    for (const [key, value] of this.#changes) this.keys[value === undefined ? "delete" : "add"](key);
    this.groups.endCommit(this.keys, now);
  }

  #applyRecords(): void {
    const { puts, deletes } = this.#folder("batch/");
    const idOf = (name: string): string => Buffer.from(name.split("/")[0] ?? "", "base64url").toString();
    for (const name of deletes) if (name.endsWith("/counts")) this.batches.remove(idOf(name));
    for (const [name, json] of puts)
      if (name.endsWith("/counts")) this.batches.ensure(idOf(name), JSON.parse(json) as Stored);
  }

  #applyEnds(): void {
    const [running, dead, cancelled] = [this.#folder("running/"), this.#folder("dead/"), this.#folder("cancelled/")];
    const acknowledged = new Set<string>();
    for (const slot of [...running.deletes, ...running.puts.keys()]) {
      const id = this.#running.get(slot) ?? "";
      const item = this.items.get(id);
      this.#running.delete(slot);
      if (item === undefined) continue;
      if (cancelled.puts.has(slot)) this.#note(item, "cancel");
      else if (item.state === "running") acknowledged.add(id);
      item.mayBeSuspect ||= item.state === "orphan";
      item.state = "waiting";
    }
    for (const id of this.#folder("plan/").puts.keys()) {
      const value = this.items.get(id)?.value;
      if (value !== undefined) this.batches.replace(value, value);
    }
    for (const slot of this.#folder("held/").deletes) this.#move(this.#running.get(slot) ?? "", "orphan", "crash");
    for (const id of dead.puts.keys()) this.batches.end(this.#move(id, "dead", "death")?.value, "dead");
    for (const id of this.#folder("item/").deletes) {
      const item = this.items.get(id);
      const end = acknowledged.has(id) ? "done" : "removed";
      if (item !== undefined) this.#note(item, item.state === "dead" ? "removal after death" : end);
      this.batches.end(item?.value, end);
      this.items.delete(id);
    }
    const { puts } = this.#folder("item/");
    for (const id of dead.deletes) if (!puts.has(id)) this.#move(id, "waiting", "retry");
  }

  #applyAdditions(now: number): void {
    for (const { id, value } of this.#added(mainQueue)) {
      const replaced = this.items.get(id);
      const { at, group } = value;
      const limits = group ? [group.concurrency] : (replaced?.limits ?? []);
      const item: GroupItem = { value, state: "waiting", dueAt: at ?? 0, isFresh: at === undefined, limits, starts: 0 };
      if (replaced !== undefined && value.isReplacement) {
        this.#note(replaced, "replacement");
        item.formerGroup = replaced.value.group?.id ?? replaced.formerGroup;
        this.batches.replace(replaced.value, value);
      }
      if (group !== undefined) this.groups.add(item, group, now);
      if (value.batch !== undefined) this.batches.add(value, value.batch);
      this.items.delete(id);
      this.items.set(id, item);
    }
  }

  /** An item that moves behind others keeps the time from which it is due. */
  #applyPositions(): void {
    for (const [position, json] of this.#folder("index/waiting/").puts) {
      const item = this.items.get((JSON.parse(json) as { id: string }).id);
      if (item === undefined || position.startsWith(behindPrefix)) continue;
      item.dueAt = isDelayed(position) ? timeOf(position) : 0;
      if (item.dueAt > 0) this.#note(item, item.dueAt === item.value.at ? "delay" : "backoff");
    }
  }

  #applyTakes(): void {
    const taken: GroupItem[] = [];
    for (const [slot, json] of this.#folder("running/").puts) {
      const { id } = JSON.parse(json) as { id: string };
      const item = this.#move(id, "running", "take");
      if (item !== undefined) taken.push(item);
      this.#running.set(slot, id);
    }
    this.groups.start(taken);
    for (const item of taken) Object.assign(item, { dueAt: 0, isFresh: false, starts: item.starts + 1 });
  }

  #move(id: string, state: GroupItem["state"], event: string): GroupItem | undefined {
    const item = this.items.get(id);
    if (item !== undefined) this.#note(Object.assign(item, { state }), event);
    return item;
  }

  #note({ value }: GroupItem, event: string): void {
    if (value.group !== undefined) this.events.add(`${event} in a group`);
    if (value.batch !== undefined) this.events.add(`${event} in a batch`);
  }

  #added(queue: string): { queue: string; id: string; value: Value }[] {
    return [...this.#folder("item/", queue).puts]
      .map(([id, json]) => ({ queue, id, value: JSON.parse(json) as Value }))
      .sort((one, other) => (one.value.serial ?? 0) - (other.value.serial ?? 0));
  }

  #folder(name: string, queue: string = mainQueue): Folder {
    const prefix = `balsa/queue/${queue}/${name}`;
    const folder = { puts: new Map<string, string>(), deletes: [] as string[] };
    for (const [key, value] of this.#changes.filter(([key]) => key.startsWith(prefix))) {
      if (value === undefined) folder.deletes.push(key.slice(prefix.length));
      else folder.puts.set(key.slice(prefix.length), value);
    }
    return folder;
  }
}
