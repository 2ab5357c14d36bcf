// A run of several steps: a paid model reads each page of a document, the texts are merged, and a person approves the
// result. The key `runs/ID` has the run's state, and changes in one commit with the job that causes the change.
// An id has no "/", and a document has at most 1000 pages. `callModel(page)` resolves with a `Response`.

export function documents(client, { callModel, publish }, workOptions = {}) {
  const [pages, merges, deadlines, releases] = ["pages", "merges", "deadlines", "releases"].map((name) =>
    client.queue(name),
  );

  /** Changes a run that is in one of the states `from`. Resolves with whether it did. */
  async function advance(tx, id, from, changes) {
    const run = await tx.getJson(`runs/${id}`);
    if (!from.includes(run?.state)) return false;
    tx.putJson(`runs/${id}`, { ...run, ...changes });
    return true;
  }

  async function readPage({ id, number, page }, job) {
    const key = `paid/${id}/${String(number).padStart(4, "0")}`;
    let paid = await client.getJson(key); // An earlier attempt may have paid already.
    if (paid === undefined) {
      if ((await client.getJson(`runs/${id}`)).state !== "reading") return;
      // Neither the call nor the write gets `job.signal`, so an attempt that has timed out still stores its result.
      // Only a crash between the two, or a call that outlasts the backoff too, pays twice.
      const response = await callModel(page);
      if (response.status === 429) return await job.postpone(`${Number(response.headers.get("Retry-After")) || 30}s`);
      if (!response.ok) throw new Error(`the model responded with ${response.status}`);
      paid = await response.json();
      await client.putJson(key, paid);
    }
    await client.transact(async (tx) => {
      tx.putJson(`usage/${job.group}`, ((await tx.getJson(`usage/${job.group}`)) ?? 0) + paid.tokens);
      tx.done(job);
    });
  }

  /** The batch adds this job once, also after dead pages or a cancellation. */
  const merge = (id, job) =>
    client.transact(async (tx) => {
      const isComplete = job.batch.done === job.batch.total;
      if ((await advance(tx, id, ["reading"], { state: isComplete ? "review" : "failed" })) && isComplete) {
        const results = await tx.list({ prefix: `paid/${id}/` });
        tx.put(`texts/${id}`, results.map(({ value }) => JSON.parse(new TextDecoder().decode(value)).text).join("\n"));
        tx.add(deadlines, id, { delay: "3d" }); // No job runs while the run waits for its approval.
      }
      tx.done(job);
    });

  async function release(id, job) {
    await publish(id, await client.getText(`texts/${id}`)); // A crash may repeat this call.
    await client.transact(async (tx) => {
      await advance(tx, id, ["approved"], { state: "published" });
      tx.done(job);
    });
  }

  const options = { timeout: "2m", backoff: "1m", drain: "20s", ...workOptions };
  pages.work(readPage, { concurrency: 20, rate: { max: 1000, per: "1m" }, ...options });
  merges.work(merge, options);
  deadlines.work((id) => client.transact((tx) => advance(tx, id, ["review"], { state: "expired" })), options);
  releases.work(release, options);

  // After a failure, repeat the call.
  return {
    async start(id, tenant, file) {
      await client.update(`runs/${id}`, (run) => run ?? { state: "reading" });
      const group = { id: tenant, concurrency: 3, rate: { max: 100, per: "1m" } };
      const items = file.map((page, number) => ({ value: { id, number, page }, group }));
      await pages.addBatch(id, items, { finally: { queue: merges, value: id } });
    },
    approve: (id) =>
      client.transact(async (tx) => {
        if (await advance(tx, id, ["review"], { state: "approved" })) tx.add(releases, id);
      }),
    async cancel(id) {
      await client.transact((tx) => advance(tx, id, ["reading", "review"], { state: "cancelled" }));
      if (await pages.batch(id)) await pages.cancelBatch(id);
    },
  };
}
