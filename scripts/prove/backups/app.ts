/**
 * @module
 * The app whose memory is measured: one instance of `auto` with a `store`. It prints the name of each phase when that
 * starts, and fails if it does not read back what it wrote.
 */

import { createCipheriv } from "node:crypto";
import { directoryStore } from "../../../src/auto/backups/destination.ts";
import { sleep } from "../../../src/base/async/timer.ts";
import { auto, type BackupStore } from "../../../src/index.ts";
import { until } from "../../stage/stage.ts";

export interface AppSettings {
  readonly task: "fill" | "save" | "restore" | "change" | "fold";
  readonly address: string;
  readonly data: string;
  readonly destination: string;
  readonly keys: number;
  readonly valueBytes: number;
}

const { task, address, data, destination, keys, valueBytes } = JSON.parse(process.argv[2] ?? "") as AppSettings;
const writers = 16;
/** A source that ignores backpressure fills the memory in this time. */
const stallMs = 5_000;

/** Incompressible, and the same in each process. */
function valueAt(at: number): Buffer {
  return createCipheriv("aes-128-ctr", Buffer.alloc(16, `${at}.`), Buffer.alloc(16)).update(Buffer.alloc(valueBytes));
}

async function forEachKey(work: (key: string, value: Buffer) => Promise<unknown>): Promise<void> {
  let next = 0;
  const loop = async (): Promise<void> => {
    for (let at = next++; at < keys; at = next++) await work(`key/${at}`, valueAt(at));
  };
  await Promise.all(Array.from({ length: writers }, loop));
}

let savedRevision = 0;
const files = directoryStore(destination);
const store: BackupStore = {
  ...files,
  async write(name, chunks, signal) {
    if (name.endsWith(".balsa")) await sleep(stallMs);
    await files.write(name, chunks, signal);
    savedRevision = Number(/-(\d+)\.changes$/.exec(name)?.[1] ?? savedRevision);
  },
};

let hasBackup = false;
console.log(task === "restore" ? "restore" : task === "fold" ? "fold and restore" : "start");
const balsa = await auto({
  ...{ name: "shop", peers: [address], expect: 1, data },
  ...(task !== "fill" && { backups: { store, restore: true, continuous: task === "change" } }),
  log: ({ level, message }) => {
    hasBackup ||= message.startsWith("a backup of revision");
    console.error(level, message);
  },
});
if (task === "fill") await forEachKey((key, value) => balsa.client.put(key, value));
if (task === "save" || task === "change") {
  console.log("periodic backup");
  if (!(await until(600_000, async () => hasBackup || undefined))) throw new Error("no periodic backup was written");
}
if (task === "change") {
  // Only a change file has this value.
  const { revision } = await balsa.client.put("last", "change");
  if (!(await until(60_000, async () => savedRevision >= revision || undefined)))
    throw new Error("no change was saved");
  process.kill(process.pid, "SIGKILL");
}
if (task === "save") {
  // Only the final backup has this key.
  await balsa.client.put("last", "write");
  console.log("final backup");
}
if (task === "restore" || task === "fold") {
  console.log("reads");
  if ((await balsa.client.getText("last")) !== (task === "fold" ? "change" : "write"))
    throw new Error("the last write is missing");
  await forEachKey(async (key, value) => {
    if (!value.equals((await balsa.client.get(key))?.value ?? Buffer.of())) throw new Error(`${key} differs`);
  });
}
await balsa.close();
