/**
 * @module
 * The read cache, with the counters of raft and the store set by hand.
 */

import { expect } from "chai";
import { beforeEach, describe, it } from "mocha";
import { createCounterMemory, SharedCounters } from "../../../../src/actors/runtime/shared-counters.ts";
import { executeEffects, type StoreDependencies } from "../../../../src/actors/store/execute-effects.ts";
import type { StoreEffects } from "../../../../src/actors/store/input.ts";
import { bytesOf } from "../../../../src/base/bytes.ts";
import type { ReadCache } from "../../../../src/client/transport/read-cache.ts";
import { ReadCaches } from "../../../../src/cluster/host/recent-reads.ts";
import { currentKey } from "../../../../src/kv/rows/keys.ts";
import { encodeValue } from "../../../../src/kv/rows/record.ts";

describe("the read cache of a node", () => {
  const record = { value: Buffer.from("1"), modRevision: 3 };
  let counters: SharedCounters;
  let caches: ReadCaches;
  let cache: ReadCache;

  beforeEach(() => {
    counters = new SharedCounters(createCounterMemory());
    caches = new ReadCaches(counters, "cluster");
    counters.set("aloneFromIndex", 10);
    counters.set("appliedIndex", 10);
    counters.set("revisionApplied", 5);
    cache = caches.current() ?? expect.fail("there is no cache");
    cache.add("/key/a", { revision: 5, record });
  });

  /** Has the store start a batch that puts the key at revision 6. Calls `onVisible` where a reader could see it. */
  function write(name: string, onVisible: () => void): void {
    const key = bytesOf(name);
    const fields = { value: key, createRevision: 6, modRevision: 6, version: 1, leaseId: 0 };
    const rows = [{ key: currentKey(key), value: encodeValue(key, fields, () => 0).row }];
    const nothing = { writeSessions: null, metadataIndex: null, applied: null, progress: null, tasks: [] };
    const effects = { ...nothing, write: { rows, changes: 1, meta: { revision: 6 } }, pending: { number: 1, rows } };
    const ignore = (): void => undefined;
    const dependencies = { counters, saveRedo: onVisible, write: onVisible, toRaft: ignore, toIngress: ignore };
    executeEffects(effects as unknown as StoreEffects, dependencies as unknown as StoreDependencies);
  }

  it("drops a key before any reader can see its change", () => {
    expect(cache.find("/key/a", 0)).to.eql({ revision: 5, record });
    write("a", () => expect(cache.find("/key/a", 0)).to.equal(undefined));
    counters.set("revisionApplied", 6);
    expect(cache.find("/key/a", 0)).to.equal(undefined);
  });

  it("reports no revision below one that a reader may have seen", () => {
    expect(cache.find("/key/a", 6)).to.equal(undefined);
    write("b", () => expect(cache.find("/key/a", 0)).to.equal(undefined));
    counters.set("revisionApplied", 6);
    expect(cache.find("/key/a", 6)).to.eql({ revision: 6, record });
  });

  it("serves no overdue key, and no state from before its start", () => {
    cache.add("/key/overdue", { revision: 5, record: { ...record, expires: new Date() } });
    cache.add("/key/old", { revision: 4, record });
    expect([cache.find("/key/overdue", 0), cache.find("/key/old", 0)]).to.eql([undefined, undefined]);
  });

  it("ends with a second member, and starts empty once all that this member had is applied", () => {
    counters.set("aloneFromIndex", 0);
    expect([cache.find("/key/a", 0), caches.current()]).to.eql([undefined, undefined]);
    counters.set("aloneFromIndex", 12);
    expect([cache.find("/key/a", 0), caches.current()]).to.eql([undefined, undefined]);
    counters.set("appliedIndex", 12);
    const next = caches.current() ?? expect.fail("there is no cache");
    expect(next.find("/key/a", 0)).to.equal(undefined);
  });

  it("ends with a change of tokens", () => {
    counters.set("metadataIndex", 11);
    expect(cache.find("/key/a", 0)).to.equal(undefined);
  });

  it("holds under 10 MiB of values, the most recently read", () => {
    const paths = Array.from({ length: 200 }, (_, at) => `/key/${at}`);
    for (const path of paths) {
      cache.add(path, { revision: 5, record: { ...record, value: Buffer.alloc(64 * 1024) } });
      cache.find("/key/a", 0);
    }
    expect(cache.find("/key/a", 0)).to.eql({ revision: 5, record });
    expect(paths.slice(0, -128).filter((path) => cache.find(path, 0))).to.eql([]);
    expect(paths.slice(-32).filter((path) => cache.find(path, 0))).to.have.length(32);
  });
});
