import { expect } from "chai";
import { describe, it } from "mocha";
import { Random } from "../../../../../scripts/stage/random.ts";
import { rangeOfPrefix } from "../../../../../src/kv/transaction.ts";
import { FolderCursor } from "../../../../../src/server/service/ranges/folders.ts";
import { sendRequest } from "../../../../support/server/client.ts";
import { bytes, KeyStage, latin1 } from "../../../../support/server/key-stage.ts";
import { addToken } from "../../../../support/server/tokens.ts";

const numbered = (count: number): string[] => Array.from({ length: count }, (_, at) => String(1000 + at));

/** The model: the rows of a level in ascending order. A folder has no value. */
function levelOf(
  state: ReadonlyMap<string, string>,
  prefix: string,
  delimiter: string,
): [string, string | undefined][] {
  const rows = new Map<string, string | undefined>();
  for (const key of [...state.keys()].filter((each) => each.startsWith(prefix)).sort()) {
    const at = key.indexOf(delimiter, prefix.length);
    if (at < 0) rows.set(key, state.get(key));
    else rows.set(key.slice(0, at + delimiter.length), undefined);
  }
  return [...rows];
}

describe("http: listings with a delimiter", () => {
  const stage = new KeyStage();
  const get = async (query: string, headers = {}) =>
    JSON.parse((await sendRequest(stage.node.port, "GET", `/keys?${query}`, { headers })).body.toString());

  for (const [seed, delimiter] of ["/", "//", "a/", "\xff", "\0"].entries())
    it(`match a model, as counts do, at any revision and beside writes (seed ${seed})`, async () => {
      const random = new Random(seed + 1);
      const text = (length: number): string =>
        Array.from({ length }, () => random.pick(["/", "/", "\0", "0", "a", "\xff"])).join("");
      const state = new Map<string, string>();
      const states = new Map<number, Map<string, string>>();
      const write = (count: number): void => {
        const deleted = text(2);
        stage.apply({ kind: "deleteRange", range: rangeOfPrefix(bytes(deleted)) });
        for (const key of state.keys()) if (key.startsWith(deleted)) state.delete(key);
        const keys = new Set(Array.from({ length: count }, () => text(1 + random.below(5))));
        const value = text(3);
        for (const key of keys) state.set(key, value);
        states.set(stage.put([...keys], value), new Map(state));
      };
      write(300);
      for (let round = 0; round < 16; round++) {
        const order = round % 2 === 0 ? "asc" : "desc";
        const revision = round % 4 < 2 ? undefined : random.pick([...states.keys()]);
        const model = states.get(revision ?? -1) ?? state;
        const prefix = text(random.below(3));
        const range = { prefix: bytes(prefix) };
        const count = [...model.keys()].filter((key) => key.startsWith(prefix)).length;
        expect(await stage.client.count(range, { revision })).to.equal(count);
        const rest = levelOf(model, prefix, delimiter);
        if (order === "desc") rest.reverse();
        let cursor: string | undefined;
        do {
          const limit = random.pick([1, 2, 7, 200]);
          const page = await stage.client.listPage(range, {
            delimiter: bytes(delimiter),
            order,
            revision,
            limit,
            cursor,
          });
          const rows = rest.splice(0, limit);
          const items = page.items.map(({ key, value }) => [latin1(key), latin1(value)]);
          expect(items).to.deep.equal(rows.filter(([, value]) => value !== undefined));
          expect(page.folders?.map(latin1)).to.deep.equal(rows.flatMap(([name, value]) => (value ? [] : [name])));
          cursor = page.cursor;
          expect(cursor !== undefined).to.equal(rest.length > 0);
          write(10);
        } while (cursor !== undefined);
      }
    });

  for (const order of ["asc", "desc"] as const)
    it(`read no more rows when the folders grow (${order})`, async () => {
      const rowsReadWith = async (size: number): Promise<number> => {
        const revision = stage.put(
          numbered(50).flatMap((name) => [name, ...numbered(size).map((key) => `${name}/${key}`)]),
        );
        stage.put(["1000"]);
        const before = stage.node.view.scannedRows;
        for (const at of [undefined, revision]) {
          const { items, folders } = await stage.client.keysPage(
            { prefix: "" },
            { delimiter: "/", order, revision: at },
          );
          expect([items.length, folders?.length]).to.deep.equal([50, 50]);
        }
        return stage.node.view.scannedRows - before;
      };
      const few = await rowsReadWith(20);
      expect(few).to.be.within(200, 400);
      expect(await rowsReadWith(100)).to.be.at.most(few);
    });

  for (const order of ["asc", "desc"] as const)
    for (const [name, folders, sizeOf, rowsMax, seeksMax] of [
      ["read through small folders", 600, () => 2, 1200, 9],
      ["skip large folders", 100, () => 20, 180, 101],
      ["skip a large folder among small ones", 600, (at: number) => (at === 300 ? 2000 : 1 + (at % 3)), 1500, 18],
    ] as const)
      it(`${name} (${order})`, async () => {
        const names = numbered(folders).map((each) => `${each}/`);
        stage.put(names.flatMap((folder, at) => numbered(sizeOf(at)).map((key) => folder + key)));
        const view = Object.assign(stage.node.view, { scannedRows: 0, seeks: 0 });
        const page = await stage.client.keysPage({ prefix: "" }, { delimiter: "/", order, limit: 1000 });
        expect(page.folders?.map(latin1)).to.deep.equal(order === "asc" ? names : names.reverse());
        expect(view.scannedRows).to.be.at.most(rowsMax);
        expect(view.seeks).to.be.at.most(seeksMax);
      });

  it("keep each step small, and its view fixed while writes go on", async () => {
    const names = numbered(40).map((name) => `${name}/a`);
    const revision = stage.put(names.flatMap((name) => [name, ...numbered(20).map((key) => name + key)]));
    const view = stage.node.view.readView();
    const query = { range: rangeOfPrefix(bytes("")), order: "asc", values: false, revision } as const;
    const cursor = new FolderCursor(view, query, { delimiter: bytes("/"), prefixLength: 0 });
    const seen: string[] = [];
    for (let isDone = false; !isDone; stage.apply({ kind: "deleteRange", range: query.range })) {
      const { items, done } = await cursor.next({ rowsMax: 128, bytesMax: 1e6 });
      expect(items.length).to.be.at.most(8);
      seen.push(...items.map(({ key }) => latin1(key)));
      isDone = done;
    }
    await cursor.close();
    await view.close();
    expect(seen).to.deep.equal(names);
  });

  it("continue from a cursor alone, and tie it to its delimiter", async () => {
    const prefix = "p/".repeat(200);
    stage.put(["a/1", "a/2", "b/1"].map((key) => prefix + key));
    const { cursor } = await get(`prefix=${prefix}&delimiter=/&limit=1`);
    expect(await get(`cursor=${cursor}`)).to.deep.equal({ revision: 1, items: [], folders: [{ key: `${prefix}b/` }] });
    for (const other of ["", "&delimiter=:"])
      expect((await get(`prefix=${prefix}&cursor=${cursor}${other}`)).detail).to.contain("another listing");
    expect(Buffer.from(cursor, "base64url")[0], "nodes of 0.8 accept version 1").to.not.equal(1);
    expect(await get("limit=1")).to.not.have.property("folders");
  });

  it("take bounds, which never widen the prefix", async () => {
    stage.put(["a/1", "p/a/1", "p/b/1", "q/1"]);
    const folders = async (bounds: string): Promise<unknown> => (await get(`prefix=p/&delimiter=/&${bounds}`)).folders;
    expect(await folders("start=a&end=z")).to.deep.equal([{ key: "p/a/" }, { key: "p/b/" }]);
    expect(await folders("start=p/a/2&order=desc")).to.deep.equal([{ key: "p/b/" }]);
    expect(await folders("end=p/a/2")).to.deep.equal([{ key: "p/a/" }]);
    for (const outside of ["start=q", "end=b"]) expect(await folders(outside)).to.deep.equal([]);
  });

  it("reject streams, and delimiters that are empty or too long", async () => {
    expect((await get("delimiter=/", { accept: "application/x-ndjson" })).detail).to.contain("takes no delimiter");
    for (const delimiter of ["", "a".repeat(256)])
      expect((await get(`delimiter=${delimiter}`)).detail).to.contain("1 to 255 bytes");
    const options = { limit: 1, delimiter: "/" };
    expect(await stage.client.keys({ prefix: "" }, options).next().catch(String)).to.contain("keysPage does");
  });
});

describe("http: listings with a delimiter and a restricted token", () => {
  const stage = new KeyStage({ tokens: "accepted" });

  for (const order of ["asc", "desc"])
    it(`show only folders with keys that the token may read (${order})`, async () => {
      stage.put(["a/1", "p/a/1", "p/b/1", "p/c/1", "q/1"]);
      const token = addToken(stage.node, "app", { read: ["p/b"] });
      const level = `delimiter=/&order=${order}`;
      const get = async (query: string, sender = token) =>
        JSON.parse((await sendRequest(stage.node.port, "GET", `/keys?${query}`, sender)).body.toString());
      const { cursor } = await get(`${level}&prefix=p/&limit=1`, {});
      for (const range of ["prefix=p/b", "prefix=p/b&start=a&end=z", "prefix=p/&start=p/b&end=p/c"])
        expect((await get(`${level}&${range}`)).folders, range).to.deep.equal([{ key: "p/b/" }]);
      for (const range of ["prefix=", "prefix=p/", "prefix=q/", "prefix=p/&start=p/b", "prefix=p/&end=p/c"])
        expect((await get(`${level}&${range}`)).status, range).to.equal(403);
      expect((await get(`cursor=${cursor}`)).status, "another caller's cursor").to.equal(403);
    });
});
