import { expect } from "chai";
import type { IWatchResponse, WatchBuilder } from "etcd3";
import { describe, it } from "mocha";
import { sharedEtcdNode } from "../../support/etcd/node.ts";
import { until, untilTrue } from "../../support/until.ts";

/** Collects each response as a list of `TYPE KEY`, followed by the previous value. */
async function collect(builder: WatchBuilder): Promise<readonly (readonly string[])[]> {
  const responses: string[][] = [];
  const watcher = builder.watcher();
  watcher.on("data", ({ events }: IWatchResponse) => {
    responses.push(
      events.map(({ type, kv, prev_kv }) => `${type} ${String(kv.key)} ${String(prev_kv?.value ?? "")}`.trim()),
    );
  });
  await new Promise((resolve, reject) => watcher.once("connected", resolve).once("error", reject));
  return responses;
}

describe("Watch of etcd's API, on a real node", () => {
  const shared = sharedEtcdNode();

  it("sends a revision's events together, in the order of its operations, and those of a range or lease by key", async () => {
    const { etcd } = shared;
    const responses = await collect(etcd.watch().prefix("order/").withPreviousKV());
    const { ID: lease } = await etcd.leaseClient.leaseGrant({ TTL: 60 });
    const put = (name: string) => ({
      request_put: { key: Buffer.from(`order/${name}`), value: Buffer.from(name), lease },
    });
    const deletion = { request_delete_range: { key: Buffer.from("order/b"), range_end: Buffer.from("order/d") } };
    await etcd.kv.txn({ success: [put("c"), put("z"), put("b")] });
    await etcd.kv.txn({ success: [put("y"), deletion, put("a")] });
    await etcd.leaseClient.leaseRevoke({ ID: lease });
    await untilTrue("three responses", () => responses.length === 3);
    expect(responses).to.deep.equal([
      ["Put order/c", "Put order/z", "Put order/b"],
      ["Put order/y", "Delete order/b b", "Delete order/c c", "Put order/a"],
      ["Delete order/a a", "Delete order/y y", "Delete order/z z"],
    ]);
  });

  it("starts at the compacted revision after the history before it is dropped", async () => {
    const { etcd, node } = shared;
    const historyBytes = async (): Promise<number> => {
      const metrics = await (await fetch(`${node.httpUrl}/metrics`)).text();
      return Number(/^balsa_history_bytes\S* (\d+)/m.exec(metrics)?.[1]);
    };
    await etcd.put("kept/a").value("x".repeat(100_000));
    await etcd.delete().key("kept/a");
    const { revision } = (await etcd.put("kept/b").value("y".repeat(1000))).header;
    await etcd.kv.compact({ revision });
    await until("the history is dropped", async () => ((await historyBytes()) < 100_000 ? true : undefined));
    const watcher = etcd.watch().prefix("kept/").startRevision(revision).watcher();
    const { events } = await new Promise<IWatchResponse>((resolve, reject) =>
      watcher.on("data", resolve).on("error", reject),
    );
    expect(events.map(({ kv }) => `${String(kv.key)} ${String(kv.value)}`)).to.deep.equal([
      `kept/b ${"y".repeat(1000)}`,
    ]);
  });

  it("sends every event once and in order to a client that stops reading for a while", async () => {
    const { etcd } = shared;
    const stream = await etcd.watchClient.watch();
    const revisions: string[] = [];
    stream.write({ create_request: { key: Buffer.from("slow") } });
    stream.on("error", () => undefined);
    stream.on("data", ({ events }) => void revisions.push(...events.map(({ kv }) => kv.mod_revision)));
    await new Promise((resolve) => stream.on("data", resolve));
    const flow = stream as unknown as NodeJS.ReadableStream;
    flow.pause();
    const written: string[] = [];
    for (let count = 0; count < 60; count++)
      written.push((await etcd.put("slow").value(Buffer.alloc(100_000))).header.revision);
    flow.resume();
    await untilTrue("all events", () => revisions.length >= written.length);
    expect(revisions).to.deep.equal(written);
    stream.cancel();
  });
});
