import { expect } from "chai";
import * as fc from "fast-check";
import { describe, it } from "mocha";
import type { Operation } from "../../../../src/kv/command.ts";
import type { TransactionOperation } from "../../../../src/kv/transaction.ts";
import { bytes, command, Rows, text } from "../support.ts";

const prefix = "balsa/queue/q/";
const recordOf = (id: string): string => `{"id":"${id}","attempts":0}`;
const behind = (number: number): string => `999999999999999-@Zw.2.${String(number).padStart(16, "0")}-delayed`;

const put = (name: string, value = "", start = prefix) =>
  ({ kind: "put", key: bytes(start + name), value: bytes(value), leaseId: 0, ttlMs: 0 }) as const;
const remove = (name: string) => ({ kind: "delete", key: bytes(prefix + name) }) as const;
const tracked = (name: string, fields: object) => ({ ...put(name, JSON.stringify(fields)), track: true }) as const;
const add = (id: string, ticket: object, position = id) => [
  put(`item/${id}`),
  put(`index/waiting/${position}`, recordOf(id)),
  ...(position === id ? [] : [put(`at/${id}`, position)]),
  tracked(`ticket/${id}`, ticket),
];
const inGroup = (concurrency: number) => ({ group: "Zw", concurrency });
const txn = (...success: TransactionOperation[]) =>
  ({ kind: "txn", transaction: { compares: [], success, failure: [] }, now: 5 }) as const;

const leaseId = 9;
const startOfWorker = [
  { kind: "leaseGrant", ttlMs: 60_000, leaseId },
  txn({ ...put("index/worker/w"), leaseId }),
] as const;
const takeOf = (slots: readonly { slot: number; finished: number }[], now = 5): Operation => {
  const settings = { fills: true, acceptsSuspect: true, runningMax: 0, attemptsMax: 3, backoffMs: 0 };
  return { kind: "take", take: { queue: bytes("q"), worker: bytes("w"), leaseId, now, slots, ...settings } };
};

/** A queue with one worker. */
class Stage {
  readonly rows = new Rows();
  readonly #clusterVersion: number;
  /** The cluster's time, and the worker's. */
  time = 0;
  now = 5;

  constructor(clusterVersion = 17) {
    this.#clusterVersion = clusterVersion;
    this.apply(...startOfWorker);
  }

  apply(...operations: Operation[]): void {
    this.rows.apply(
      operations.map((operation) => ({ ...command(operation, this.time), clusterVersion: this.#clusterVersion })),
    );
  }

  /** Without the worker's key. */
  keys(start = prefix): Record<string, string> {
    const pairs = [...this.rows.current()].flatMap(([key, record]) =>
      record.kind === "value" && record.leaseId === 0 && key.startsWith(start)
        ? [[key.slice(start.length), text(record.value)] as const]
        : [],
    );
    return Object.fromEntries(pairs);
  }

  /** Acknowledges these items, fills the slots, and returns the ids of all running items. */
  take(finished: readonly string[] = [], slots = 8): string[] {
    const running = () =>
      Array.from({ length: slots }, (_, slot) => {
        const record = this.rows.current().get(`${prefix}running/w/${slot}`);
        return record?.kind === "value" ? { id: JSON.parse(text(record.value)).id, fence: record.modRevision } : null;
      });
    this.apply(
      takeOf(
        running().map((item, slot) => ({ slot, finished: finished.includes(item?.id) ? (item?.fence ?? 0) : 0 })),
        this.now,
      ),
    );
    return running()
      .flatMap((item) => item?.id ?? [])
      .sort((one, other) => one - other);
  }
}

describe("a group's rate in the state machine", () => {
  const limited = (rateMax: number, concurrency = 8) => ({ ...inGroup(concurrency), rateMax, ratePerMs: 60_000 });
  const addAll = (ids: string, ticket: object) => txn(...ids.split("").flatMap((id) => add(id, ticket)));
  const later = "999999999999998-delayed";

  /** Runs all that may start now, and returns the ids. */
  function runAll(stage: Stage): string {
    const started: string[] = [];
    for (let running = stage.take(); running.length > 0; running = stage.take(running)) started.push(...running);
    return started.join("");
  }

  it("stores the documented keys", () => {
    const stage = new Stage(18);
    stage.apply(addAll("12", limited(1)));
    expect(stage.take()).to.deep.equal(["1"]);
    expect(stage.keys()).to.include({
      "at/2": "000000000060005-zzzzzzzz-000000000000000300000000-000000000060000-rate-delayed",
      "group/Zw":
        '{"id":"2","concurrency":8,"places":2,"running":1,"since":2,"first":3,"last":2,' +
        '"rateMax":1,"ratePerMs":60000,"windowEnd":60000,"started":1,"revision":3,"parked":true}',
    });
  });

  it("does not exist below cluster version 18", () => {
    const stage = new Stage(17);
    stage.apply(addAll("123", limited(1)));
    expect([runAll(stage), stage.keys()]).to.deep.equal(["123", {}]);
  });

  for (const skewMs of [-3_600_000, 3_600_000]) {
    it(`ends a window by cluster time, for a worker whose clock differs by ${skewMs} ms`, () => {
      const stage = new Stage(18);
      stage.apply(addAll("12345", limited(2)));
      const runAt = (time: number, skew: number): string => {
        Object.assign(stage, { time, now: 1e12 + time + skew });
        return runAll(stage);
      };
      const started = [runAt(0, 0), runAt(59_999, skewMs), runAt(60_000, skewMs), runAt(119_999, 0), runAt(120_000, 0)];
      expect(started).to.deep.equal(["12", "", "34", "", "5"]);
    });
  }

  it("keeps the order of items that lose their places to a lowered max, also across a gap", () => {
    const stage = new Stage(18);
    stage.apply(addAll("1234", limited(4)), addAll("56", limited(4)));
    stage.apply(txn(...add("9", limited(1), later)), txn(...["item/3", "index/waiting/3"].map(remove)));
    const started = [0, 1, 2, 3, 4].map((window) => {
      stage.time = window * 60_000;
      return runAll(stage);
    });
    expect(started).to.deep.equal(["1", "2", "4", "5", "6"]);
  });

  it("ends the window of a key that another cluster wrote, once the parked item's estimate has passed", () => {
    const stage = new Stage(18);
    stage.apply(addAll("12", limited(1)));
    expect(runAll(stage)).to.equal("1");
    stage.apply(txn(put("group/Zw", stage.keys()["group/Zw"])));
    expect(runAll(stage)).to.equal("");
    stage.now += 61_000;
    expect(runAll(stage)).to.equal("2");
  });

  it("goes on with the next add after a range deletion has taken the parked item", () => {
    const stage = new Stage(18);
    stage.apply(addAll("123", limited(1)));
    runAll(stage);
    const key = bytes(`${prefix}index/waiting/${stage.keys()["at/2"]}`);
    stage.apply({ kind: "delete", key, condition: { kind: "none" } }, addAll("4", limited(1)));
    expect(runAll(stage)).to.equal("");
    stage.time = 60_000;
    expect(runAll(stage)).to.equal("3");
  });

  const changes = {
    "a shorter window in an add": addAll("3", { ...limited(1), ratePerMs: 1_000 }),
    "its removal in an add": addAll("3", { ...inGroup(8), noRate: true }),
    "its removal by a put of limits": txn(tracked("limits/Zw", { concurrency: 8, noRate: true })),
  };
  for (const [name, change] of Object.entries(changes))
    it(`obeys ${name} from cluster version 19 on`, () => {
      const next = [18, 19].map((version) => {
        const stage = new Stage(version);
        stage.apply(addAll("12", limited(1)));
        runAll(stage);
        stage.time = 1_000;
        stage.apply(change);
        return [runAll(stage).charAt(0), "limits/Zw" in stage.keys() && version === 19];
      });
      expect(next).to.deep.equal([
        ["", false],
        ["2", false],
      ]);
    });

  it("shortens a window from its start, also after it was given a longer per", () => {
    const stage = new Stage(19);
    const setPer = (ratePerMs: number) => txn(tracked("limits/Zw", { concurrency: 8, rateMax: 1, ratePerMs }));
    stage.apply(addAll("12", limited(1)));
    runAll(stage);
    stage.time = 10_000;
    stage.apply(setPer(600_000), setPer(120_000), setPer(30_000));
    const started = [29_999, 30_000].map((time) => runAll(Object.assign(stage, { time })));
    expect(started).to.deep.equal(["", "2"]);
  });
});

describe("a group's pause in the state machine", () => {
  const addAll = (ids: string) => txn(...ids.split("").flatMap((id) => add(id, inGroup(2))));

  it("does not exist below cluster version 19", () => {
    const stage = new Stage(18);
    stage.apply(txn(tracked("pause/Zw", {})), addAll("12"));
    expect([stage.take(), stage.keys()["pause/Zw"]]).to.deep.equal([["1", "2"], "{}"]);
  });

  it("stores the documented keys, and parks one item until the key is deleted", () => {
    const stage = new Stage(19);
    stage.apply(addAll("123"), txn(tracked("pause/Zw", {})));
    expect(stage.take()).to.deep.equal([]);
    expect(stage.keys()).to.include({
      "pause/Zw": "",
      "at/1": "000031536000005-zzzzzzzz-000000000000000400000000-000031536000000-rate-delayed",
      "at/2": behind(2),
      "group/Zw":
        '{"id":"1","concurrency":2,"places":1,"running":0,"since":2,"first":2,"last":3,"parked":true,"wasHeld":true}',
    });
    stage.apply(txn(remove("pause/Zw")));
    expect([stage.take(), stage.take(["1", "2"]), stage.take(["3"]), stage.keys()]).to.deep.equal([
      ["1", "2"],
      ["3"],
      [],
      {},
    ]);
  });
});

describe("groups in the state machine", () => {
  const addAll = (ids: string, concurrency: number) =>
    txn(...ids.split("").flatMap((id) => add(id, inGroup(concurrency))));

  it("store the documented keys, and none once they are idle", () => {
    const stage = new Stage();
    stage.apply(addAll("12", 1));
    expect(stage.keys()).to.deep.equal({
      "at/2": behind(2),
      "group/Zw": '{"id":"1","concurrency":1,"places":1,"running":0,"since":2,"first":2,"last":2}',
      "index/waiting/1": recordOf("1"),
      [`index/waiting/${behind(2)}`]: recordOf("2"),
      "item/1": "",
      "item/2": "",
      "ticket/1": '{"group":"Zw","concurrency":1,"place":1}',
      "ticket/2": '{"group":"Zw","concurrency":1}',
    });
    expect([stage.take(), stage.take(["1"]), stage.take(["2"])]).to.deep.equal([["1"], ["2"], []]);
    expect(stage.keys()).to.deep.equal({});
  });

  it("keep the order of items that lose their places to a lowered limit", () => {
    const stage = new Stage();
    stage.apply(addAll("1234", 3), addAll("5", 1));
    const started = ["", "1", "2", "3", "4", "5"].map((id) => stage.take([id]).join(""));
    expect(started).to.deep.equal(["1", "2", "3", "4", "5", ""]);
  });

  it("keep a lowered limit while all their items are in a backoff", () => {
    const stage = new Stage();
    stage.apply(addAll("12", 2));
    stage.take();
    stage.apply(txn(...add("3", inGroup(1), "000000000000099-delayed")));
    const fail = (id: string, slot: number) => [
      remove(`running/w/${slot}`),
      put(`index/waiting/000000000000001-${id}-delayed`, recordOf(id)),
    ];
    stage.apply(txn(...["1", "2"].flatMap(fail)));
    expect(stage.take()).to.deep.equal(["1"]);
  });

  it("give no place to a key that no queue wrote", () => {
    const stage = new Stage();
    stage.apply(addAll("1234", 1));
    stage.apply(txn(put(`index/waiting/${behind(2)}`, recordOf("x")), put(`index/waiting/${behind(3)}`, '{"id":"3"}')));
    expect([stage.take(), stage.take(["1"])]).to.deep.equal([["1"], ["4"]]);
  });

  it("reach a raised limit although no item ends", () => {
    const stage = new Stage();
    stage.apply(addAll("12345678", 1));
    stage.take();
    stage.apply(txn(...add("9", inGroup(7), "000000000000099-delayed")));
    stage.take();
    expect(stage.take().join("")).to.equal("1234567");
  });

  it("pass a gap to an item of the same transaction", () => {
    const stage = new Stage();
    stage.apply(addAll("123", 1));
    stage.apply(txn(...[2, 3].flatMap((id) => [`item/${id}`, `at/${id}`, `index/waiting/${behind(id)}`].map(remove))));
    stage.apply(txn(...add("4", inGroup(1)), ...add("5", inGroup(2))));
    expect([stage.take(), stage.take(["1"])]).to.deep.equal([
      ["1", "4"],
      ["4", "5"],
    ]);
  });

  it("keep the marks of an item that goes behind", () => {
    const stage = new Stage();
    stage.apply(txn(...add("1", inGroup(1)), ...add("2", inGroup(1), "2-postponed-suspect-delayed")));
    expect([stage.take(), stage.take(["1"])]).to.deep.equal([["1"], ["2"]]);
    expect(JSON.parse(stage.keys()["running/w/0"] ?? "").from).to.match(/\d-postponed-suspect$/);
  });

  it("move at most 256 due items behind in one take", () => {
    const stage = new Stage();
    for (let id = 100; id < 400; id++) stage.apply(txn(...add(`${id}`, inGroup(1), `000000000000001-${id}-delayed`)));
    const countBehind = () => Object.keys(stage.keys()).filter((key) => key.includes("@Zw")).length;
    stage.take();
    expect(countBehind()).to.equal(256);
    stage.take();
    expect(countBehind()).to.equal(299);
  });

  it("continue at the next add if the items with places were deleted from outside", () => {
    const stage = new Stage();
    stage.apply(addAll("12", 1));
    for (const name of ["item/1", "index/waiting/1"]) stage.apply({ ...remove(name), condition: { kind: "none" } });
    stage.apply(addAll("3", 1));
    expect([stage.take(), stage.take(["2"])]).to.deep.equal([["2"], ["3"]]);
  });

  for (const version of [16, 17]) {
    const frees = version === 16 ? "keep" : "free";

    it(`${frees} the place of an item without its waiting key at an add, in version ${version}`, () => {
      const stage = new Stage(version);
      stage.apply(addAll("12", 1), { ...remove("index/waiting/1"), condition: { kind: "none" } }, addAll("3", 1));
      expect(stage.take()).to.deep.equal(version === 16 ? [] : ["2"]);
    });

    it(`${frees} the place of an item whose ticket is deleted, in version ${version}`, () => {
      const stage = new Stage(version);
      stage.apply(addAll("1234", 2), txn(...["ticket/1", "item/1", "index/waiting/1"].map(remove)));
      expect(stage.take()).to.deep.equal(version === 16 ? ["2"] : ["2", "3"]);
    });
  }

  for (const version of [17, 18])
    it(`${version === 17 ? "keep" : "free"} an earlier item's lost place at an add, in version ${version}`, () => {
      const stage = new Stage(version);
      stage.apply(addAll("123", 2), { ...remove("index/waiting/1"), condition: { kind: "none" } });
      expect(stage.take()).to.deep.equal(["2"]);
      stage.apply(addAll("4", 2));
      expect(stage.keys()["at/3"] === behind(3)).to.equal(version === 17);
    });

  it("keep the places of imported items whose waiting keys are still to come", () => {
    const stage = new Stage(18);
    const record = '{"id":"2","concurrency":3,"places":2,"running":1,"since":900,"first":3,"last":2}';
    stage.apply(txn(put("group/Zw", record)), addAll("3", 3));
    expect(JSON.parse(stage.keys()["group/Zw"] ?? "")).to.include({ places: 3, running: 1 });
  });

  it("free the place of an imported item that is removed without its waiting key", () => {
    const stage = new Stage(18);
    const record = '{"id":"2","concurrency":2,"places":2,"running":0,"since":900,"first":3,"last":2}';
    const ticket = JSON.stringify({ ...inGroup(2), place: 1 });
    stage.apply(txn(put("group/Zw", record), put("item/1"), put("ticket/1", ticket)), txn(remove("item/1")));
    expect(JSON.parse(stage.keys()["group/Zw"] ?? "")).to.include({ places: 1 });
  });

  for (const folder of ["item", "ticket"])
    it(`keep their limit after a running item's key below ${folder}/ was deleted`, () => {
      const stage = new Stage(18);
      stage.apply(addAll("123456", 2));
      expect(stage.take([], 1)).to.deep.equal(["1"]);
      stage.apply(txn(remove(`${folder}/1`)), txn(remove("running/w/0")), addAll("7", 2));
      for (let takes = 0; takes < 3; takes++) expect(stage.take().length).to.be.at.most(2);
      expect(stage.take()).to.deep.equal(["2", "3"]);
    });

  it("change two queues in the same order with or without a ticket's deletion, in version 16", () => {
    const other = tracked("ticket/1", inGroup(1));
    const inOther = [put("item/1"), put("index/waiting/1", recordOf("1")), other].map((operation) => ({
      ...operation,
      key: bytes(text(operation.key).replace(prefix, "balsa/queue/other/")),
    }));
    const [plain, withDeletion] = [[], [remove("ticket/absent")]].map((deletions) => {
      const stage = new Stage(16);
      stage.apply(txn(...deletions, ...inOther, ...add("1", inGroup(1))));
      return stage.rows.history().flatMap(({ changes }) => changes.map(({ key }) => text(key)));
    });
    expect(withDeletion).to.deep.equal(plain);
  });
});

describe("batches in the state machine", () => {
  const other = "balsa/queue/other/";
  const counts = { token: "t", total: 4, done: 0, dead: 0, removed: 0, keepMs: 60, createdAt: 1, finally: "other" };
  const open = (total: number) => [tracked("batch/Yg/counts", { ...counts, total }), put("finally/q/Yg", "7", other)];
  const item = (id: string, token = "t") => add(id, { batch: "Yg", token });
  const lastStep = (stage: Stage) =>
    Object.values(stage.keys(`${other}index/waiting/`)).map((json) => JSON.parse(json).own);

  for (const [version, batch] of [
    [17, undefined],
    [18, "Yg"],
  ] as const)
    it(`give a running record the batch ${batch} in cluster version ${version}`, () => {
      const stage = new Stage(version);
      stage.apply(txn(...item("a")));
      expect(stage.take()).to.deep.equal(["a"]);
      expect(JSON.parse(stage.keys()["running/w/0"] ?? "").batch).to.equal(batch);
    });

  it("count each item once, and add the last step with the last one", () => {
    const stage = new Stage();
    stage.apply(txn(...open(4), ...["1", "2", "3", "4"].flatMap((id) => item(id)), ...item("5", "earlier")));
    stage.take();
    stage.apply(txn(remove("running/w/0"), put("dead/1")), txn(remove("dead/1"), remove("item/1")));
    stage.apply(txn(remove("running/w/1"), remove("item/2")));
    stage.apply(txn(remove("running/w/2"), remove("item/3"), remove("dead/3")));
    stage.take(["5"]);
    expect(lastStep(stage)).to.deep.equal([]);
    stage.take(["4"]);
    expect(lastStep(stage)).to.deep.equal([{ batch: "Yg", total: 4, done: 2, dead: 1, removed: 1 }]);
    expect(Object.values(stage.keys(`${other}item/`))).to.deep.equal(["7"]);
    expect(stage.keys(`${other}finally/`)).to.deep.equal({});
    expect(Object.keys(stage.keys())).to.deep.equal(["batch/Yg/counts"]);
    expect(stage.rows.current().get(`${prefix}batch/Yg/counts`)).to.include({ expiresAt: 65 });
  });

  it("add the last step of an empty batch at once", () => {
    const stage = new Stage();
    stage.apply(txn(...open(0)));
    expect(lastStep(stage)).to.deep.equal([{ batch: "Yg", total: 0, done: 0, dead: 0, removed: 0 }]);
  });

  it("release no value that the other queue holds for a third one", () => {
    const stage = new Stage();
    stage.apply(txn(put("finally/third/Yg", "7", other), tracked("batch/Yg/counts", { ...counts, total: 0 })));
    expect(stage.keys(other)).to.deep.equal({ "finally/third/Yg": "7" });
  });

  it("reach one state with groups however the log is batched, even with keys that no queue wrote", async () => {
    const id = fc.constantFrom("1", "2", "3", "4", "5", "6");
    const name = fc.oneof(
      fc
        .tuple(fc.constantFrom("item/", "dead/", "ticket/", "at/", "index/waiting/"), id)
        .map((parts) => parts.join("")),
      id.map((each) => `index/waiting/${behind(Number(each))}`),
      fc.constantFrom("group/Zw", "batch/Yg/counts", "running/w/0", "running/w/1"),
    );
    const junk = fc.constantFrom(
      "",
      "null",
      recordOf("1"),
      '{"group":"Zw","concurrency":1,"place":4e15}',
      '{"id":"2","concurrency":2,"places":1,"running":9,"since":2,"first":0,"last":4e15}',
    );
    const ticket = fc.constantFrom(1, 2).map((limit) => ({ ...inGroup(limit), batch: "Yg", token: "t" }));
    const writes = fc.oneof(
      fc.tuple(id, ticket).map(([each, fields]) => add(each, fields)),
      name.map((each) => [remove(each)]),
      fc.tuple(name, junk).map(([each, value]) => [put(each, value)]),
      fc.constant(open(2)),
    );
    const step = fc.oneof(
      { weight: 3, arbitrary: fc.array(writes, { maxLength: 3 }).map((each): Operation => txn(...each.flat())) },
      fc.nat(30).map((finished) => takeOf([0, 1].map((slot) => ({ slot, finished })))),
    );
    await fc.assert(
      fc.property(fc.array(step, { minLength: 20, maxLength: 40 }), (operations) => {
        const [single, batched] = [new Stage(), new Stage()];
        for (const operation of operations) single.apply(operation);
        batched.apply(...operations);
        expect(batched.rows.current()).to.deep.equal(single.rows.current());
      }),
      { numRuns: 60 },
    );
  });
});
