/**
 * @module
 * Calls and commands that read a stream or pages give their complete result or an error, wherever a response ends.
 */

import { writeFile } from "node:fs/promises";
import { join } from "node:path";
import { expect } from "chai";
import { after, before, describe, it } from "mocha";
import { BalsaClient as FetchClient } from "../../../src/client/fetch-client.ts";
import type { StoreClient } from "../../../src/client/store-client.ts";
import { Api } from "../../../src/console/api/api.ts";
import { downloadBackup } from "../../../src/console/views/admin/model/backup-download.ts";
import { BalsaClient, BalsaError, type Cluster, startCluster, textOf } from "../../../src/index.ts";
import { type CuttingProxy, cutsOf, startCuttingProxy } from "../../support/client/cutting-proxy.ts";
import { callCli } from "../../support/cluster/call-cli.ts";
import { temporaryDirectory } from "../../support/host/temporary.ts";

const range = { prefix: "k/" };
const pairs = { "k/a": "1", "k/b": '{"end":true}', "k/c": "3" };
const failed = Symbol("failed");

async function collect<T>(items: AsyncIterable<T>, count = Number.POSITIVE_INFINITY): Promise<T[]> {
  const all: T[] = [];
  for await (const item of items) if (all.push(item) === count) break;
  return all;
}

function asFailed(cause: unknown): symbol {
  if (cause instanceof BalsaError) return failed;
  throw cause;
}

describe("a response that is cut", function () {
  this.timeout(60_000);
  let cluster: Cluster;
  let direct: BalsaClient;
  let proxy: CuttingProxy;
  let directory: string;

  before(async () => {
    cluster = await startCluster({ nodes: 1 });
    const { httpUrl } = await cluster.leader();
    direct = new BalsaClient({ endpoints: [httpUrl] });
    proxy = await startCuttingProxy(httpUrl);
    directory = temporaryDirectory();
    await direct.putAll(pairs);
    await direct.leases.grant("1h");
    for (const value of [1, 2]) await direct.queue("mails").add(value);
    await writeFile(join(directory, "backup"), await direct.snapshot());
  });

  after(async () => {
    direct.close();
    await proxy.close();
    await cluster.close();
  });

  async function expectCompleteOrFailed(read: () => Promise<unknown>): Promise<void> {
    const bodies = proxy.follow({});
    const complete = await read();
    expect(complete).not.to.equal(failed);
    expect(bodies).not.to.have.length(0);
    for (const cut of cutsOf(bodies)) {
      proxy.follow({ cut });
      const result = await read().catch(asFailed);
      if (result !== failed) expect(result, JSON.stringify(cut)).to.deep.equal(complete);
    }
  }

  type Calls = Readonly<Record<string, (client: StoreClient) => Promise<unknown>>>;
  const calls: Calls = {
    list: (client) => collect(client.list(range)),
    "keys in descending order": (client) => collect(client.keys(range, { order: "desc", level: "stale" })),
    "keys with a limit": (client) => collect(client.keys(range, { limit: 2 })),
    "keys of an empty range": (client) => collect(client.keys({ prefix: "none" })),
    "listPage and keysPage": async (client) => {
      const { items, cursor } = await client.listPage(range, { limit: 2 });
      return [items, (await client.keysPage(range)).items, (await client.listPage(range, { cursor })).items];
    },
    "leases.list": async (client) => (await collect(client.leases.list())).map(({ id }) => id),
    "queue.list": (client) => collect(client.queue("mails").list("waiting")),
    snapshot: async (client) => Buffer.concat(await collect(await client.snapshot())).length,
    follow: async (client) => [...(await client.follow("k/"))],
    watch: async (client) => {
      const { revision } = await direct.putAll({ "w/a": "1", "w/b": "2" });
      const changes = await collect(client.watch({ prefix: "w/" }, { since: revision - 1 }), 2);
      return changes.map(({ key }) => textOf(key));
    },
    "deleteRange in pages": async (client) => {
      await direct.putAll({ "d/a": "1", "d/b": "2" });
      return (await client.deleteRange({ prefix: "d/" }, { atomic: false })).deleted;
    },
  };

  for (const [transport, Client] of Object.entries({ "node:http": BalsaClient, fetch: FetchClient })) {
    const withClient = async (call: Calls[string]): Promise<unknown> => {
      const client = new Client({ endpoints: [proxy.endpoint], roundsMax: 1 });
      return await call(client).finally(() => client.close());
    };
    for (const [name, call] of Object.entries(calls))
      it(`never shortens ${name}, over ${transport}`, () => expectCompleteOrFailed(() => withClient(call)));
  }

  const linesOf = (stdout: Buffer): number => String(stdout).split("\n").length;
  /** Each command, and the part of its output that does not depend on the time. */
  const commands: Readonly<Record<string, (stdout: Buffer) => unknown>> = {
    "export k/": String,
    "keys k/": String,
    "lease list": linesOf,
    "queue ls": linesOf,
    "queue ls mails": linesOf,
    "snapshot save -": ({ length }) => length,
    "snapshot save DIR/saved -o json": (stdout) => /"keys":\s*\d+/.exec(String(stdout))?.[0] ?? failed,
    "snapshot restore DIR/backup --into URL --replace --only k/ --dry-run -o json": (stdout) =>
      String(stdout).replaceAll(/"time":\s*"[^"]*"/g, ""),
  };
  for (const [command, resultOf] of Object.entries(commands)) {
    it(`never shortens balsa ${command}`, async () => {
      const words = command.split(" ").map((word) => word.replace("URL", proxy.endpoint).replace("DIR", directory));
      await expectCompleteOrFailed(async () => {
        const { code, stdout } = await callCli(words, { env: { BALSA_ENDPOINTS: proxy.endpoint } });
        return code === 0 ? resultOf(Buffer.from(stdout)) : failed;
      });
    });
  }

  it("never shortens the console's backup", async () => {
    const options = {
      withTokens: false,
      isStale: false,
      signal: new AbortController().signal,
      onProgress: () => undefined,
    };
    await expectCompleteOrFailed(() =>
      downloadBackup(new Api(proxy.endpoint, undefined), options).then(
        ({ content }) => content.size,
        () => failed,
      ),
    );
  });

  it("is told from a complete listing whose revision is compacted meanwhile", async () => {
    proxy.follow({});
    const client = new BalsaClient({ endpoints: [proxy.endpoint] });
    const keys: string[] = [];
    try {
      for await (const { key } of client.list(range)) {
        keys.push(textOf(key));
        await direct.compact((await direct.put("other", "")).revision);
      }
    } finally {
      client.close();
    }
    expect(keys).to.deep.equal(Object.keys(pairs));
  });
});
