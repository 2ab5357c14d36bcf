/**
 * @module
 * The command line beside `etcdctl`, or beside transactions where etcd has no such command.
 */

import { mkdirSync, rmSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { formatCount } from "../../stage/table.ts";
import { type Call, type Case, indexes, jsonAt, keyAt, type Side, tokenBytes, uniqueName } from "./case.ts";
import type { KeyStore, KeyStores } from "./key-stores.ts";

export function getCase(stores: KeyStores): Case {
  return onBoth(stores, "`balsa get`", 1, async (store) => {
    const key = keyAt(await store.fill(20), 1);
    const value = await store.getText(key);
    return async () => Number(value !== undefined && (await store.command("get", key)).includes(value));
  });
}

export function putCase(stores: KeyStores): Case {
  return onBoth(stores, "`balsa put`", 1, async (store) => async () => {
    const key = uniqueName();
    await store.command("put", key, "value");
    return async () => Number((await store.getText(key)) === "value");
  });
}

/** A snapshot has all keys of a store, so this case must precede those that write many. */
export function saveCase(stores: KeyStores, size: number, directory: string): Case {
  return onBoth(stores, `\`balsa snapshot save\` of ${formatCount(size)} keys`, 1, async (store) => {
    await store.fill(size);
    return async () => {
      const file = join(directory, uniqueName());
      await store.command("snapshot", "save", file);
      return async () => {
        const bytes = statSync(file).size;
        rmSync(file);
        return Number(bytes >= size * tokenBytes);
      };
    };
  });
}

export function importCase(stores: KeyStores, size: number, directory: string): Case {
  const sides = writingSides(stores, size, () => {
    const file = join(directory, uniqueName());
    const lines = indexes(0, size).map((at) => `${JSON.stringify({ key: keyAt("", at), value: jsonAt(at) })}\n`);
    writeFileSync(file, lines.join(""));
    return ["import", file];
  });
  return { title: `\`balsa import\` of ${formatCount(size)} keys`, size, once: true, ...sides };
}

export function applyCase(stores: KeyStores, size: number, directory: string): Case {
  const sides = writingSides(stores, size, () => {
    const source = join(directory, uniqueName());
    mkdirSync(source);
    for (const at of indexes(0, size)) writeFileSync(join(source, keyAt("", at)), jsonAt(at));
    return ["apply", "--yes", "--no-atomic", source];
  });
  return { title: `\`balsa apply\` of ${formatCount(size)} files`, size, ...sides };
}

function onBoth(stores: KeyStores, title: string, size: number, prepare: (store: KeyStore) => Promise<Call>): Case {
  const sideOf = (name: string, store: KeyStore): Side => ({ name, pids: store.pids, prepare: () => prepare(store) });
  return { title, size, balsa: sideOf("Balsa", stores.balsa), peer: sideOf("`etcdctl`", stores.etcd) };
}

/** `writeSource` returns the arguments of a command that stores that source, without its target prefix. */
function writingSides(
  { balsa, etcd }: KeyStores,
  size: number,
  writeSource: () => readonly string[],
): Pick<Case, "balsa" | "peer"> {
  return {
    balsa: {
      name: "Balsa",
      pids: balsa.pids,
      async prepare() {
        const args = writeSource();
        return async () => {
          const prefix = `${uniqueName()}/`;
          await balsa.command(...args, prefix);
          return () => balsa.count(prefix);
        };
      },
    },
    peer: {
      name: "transactions of `etcd3`",
      pids: etcd.pids,
      prepare: async () => async () => {
        const prefix = await etcd.fill(size);
        return () => etcd.count(prefix);
      },
    },
  };
}
