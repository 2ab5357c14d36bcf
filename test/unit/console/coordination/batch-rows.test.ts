/**
 * @module
 * The pages of a queue's batches.
 */

import assert from "node:assert/strict";
import { describe, it } from "mocha";
import { type BatchRow, loadBatches } from "../../../../src/client/inspect/batches.ts";
import { loadQueue } from "../../../../src/client/inspect/queues.ts";
import { namedOf, type Reader } from "../../../../src/client/inspect/scan.ts";
import {
  batchKeysOf,
  encodeAddedValue,
  parseBatchRecord,
} from "../../../../src/client/recipes/queue/batches/record.ts";
import { QueueLayout } from "../../../../src/client/recipes/queue/layout.ts";
import { queueStage } from "../../../support/client/queue-stage.ts";

describe("the rows of a queue's batches", () => {
  const stage = queueStage();
  const named = namedOf("queue", "q");
  const reader = (): Reader => ({
    client: stage.cluster.client,
    identity: { read: [] },
    signal: new AbortController().signal,
  });

  async function list(filter: string, size: number): Promise<BatchRow[]> {
    const all: BatchRow[] = [];
    let from: Uint8Array | undefined;
    do {
      const { rows, next } = await loadBatches(reader(), named, { filter, from, size });
      assert.ok(rows.length <= size);
      all.push(...rows);
      from = next;
    } while (from !== undefined);
    return all.sort((a, b) => (a.id < b.id ? -1 : 1));
  }

  it("have each batch once with its added items, for every filter and size of a page", async () => {
    const { client } = stage.cluster;
    const ids = ["a", "ab", "abc", "abcd", "abd", "ac", "b", "ü?>", "ü~"];
    const expected = ids.map((id, at): [string, number] => [id, at % 3 === 1 ? 2 : 1]);
    for (const [id, added] of expected) {
      await stage.queue.addBatch(id, [{ value: 1 }, { value: 2 }]);
      const keys = batchKeysOf(new QueueLayout(named.prefix), id);
      const token = parseBatchRecord((await client.getItem(keys.counts))?.value)?.token ?? "";
      if (added === 1) await client.put(keys.added, encodeAddedValue(token, added));
    }
    await client.put(`${named.prefix}batch/YWI/other`, "");
    for (const filter of ["", "a", "ab", "abc", "ü", "ü?", "z"])
      for (const size of [1, 2, 3, 100])
        assert.deepEqual(
          (await list(filter, size)).map(({ id, added }) => [id, added]),
          expected.filter(([id]) => id.startsWith(filter)),
          `"${filter}" in pages of ${size}`,
        );
    assert.deepEqual((await loadQueue(reader(), named)).batches, { count: ids.length, isCut: false });
  });
});
