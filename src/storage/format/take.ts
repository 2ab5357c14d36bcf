/**
 * @module
 * The items of a queue's take, after its opcode. The slots are one flat list of numbers and fences. A take
 * with a rate has another opcode, and two more items.
 */

import type { CborWriter } from "../../base/cbor/cbor-writer.ts";
import { type FreeSlot, runningLimitMax, type Take, type TakeRate, takeSlotsMax } from "../../kv/queue/take.ts";
import { CommandFormatError, type CommandReader, writeLeaseId } from "./command-reader.ts";

const slash = 0x2f;

export function writeTake(writer: CborWriter, take: Take): void {
  writer.writeBytes(take.queue);
  writer.writeBytes(take.worker);
  writeLeaseId(writer, take.leaseId);
  writer.writeUint(take.now);
  writer.writeBoolean(take.fills);
  writer.writeBoolean(take.acceptsSuspect);
  writer.writeUint(take.runningMax);
  writer.writeUint(take.attemptsMax);
  writer.writeUint(take.backoffMs);
  writer.writeArrayLength(2 * take.slots.length);
  for (const { slot, finished } of take.slots) {
    writer.writeUint(slot);
    writer.writeUint(finished);
  }
  if (take.rate === undefined) return;
  writer.writeUint(take.rate.max);
  writer.writeUint(take.rate.perMs);
}

export function readTake(items: CommandReader): Take {
  const take = {
    queue: items.key(),
    worker: items.key(),
    leaseId: items.leaseId(),
    now: items.uint(),
    fills: items.boolean(),
    acceptsSuspect: items.boolean(),
    runningMax: items.uint(),
    attemptsMax: items.uint(),
    backoffMs: items.uint(),
    slots: readSlots(items),
  };
  if (take.queue.includes(slash) || take.worker.includes(slash))
    throw new CommandFormatError("its queue or worker has a slash");
  if (take.leaseId === 0) throw new CommandFormatError("its worker has no lease");
  items.checkLimit("running items", take.runningMax, runningLimitMax);
  return take;
}

export function readRate(items: CommandReader): TakeRate {
  const rate = { max: items.uint(), perMs: items.uint() };
  if (rate.max === 0 || rate.perMs === 0) throw new CommandFormatError(`its rate is ${rate.max} in ${rate.perMs} ms`);
  return rate;
}

function readSlots(items: CommandReader): readonly FreeSlot[] {
  const length = items.list("its list of slots is not an array");
  if (length % 2 !== 0) throw new CommandFormatError(`it has ${length / 2} slots`);
  items.checkLimit("slots of a take", length / 2, takeSlotsMax);
  const slots: FreeSlot[] = [];
  for (let remaining = length; remaining > 0; remaining -= 2)
    slots.push({ slot: items.uint(), finished: items.uint() });
  if (new Set(slots.map(({ slot }) => slot)).size < slots.length) throw new CommandFormatError("it has a slot twice");
  return slots;
}
