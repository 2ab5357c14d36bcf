/**
 * @module
 * An earlier release stores a key, a session and a schedule, and saves a backup. This build reads them in the upgraded
 * cluster, and in one that it restores from the backup. The other way round, the earlier release restores this build's backup.
 */

import { randomUUID } from "node:crypto";
import { join } from "node:path";
import { isDeepStrictEqual, promisify } from "node:util";
import type { SessionData } from "express-session";
import { type SessionStore, sessionStore } from "../../../src/adapters/express-session.ts";
import { messageOf } from "../../../src/base/errors/caught.ts";
import { BalsaClient, textOf } from "../../../src/client/index.ts";
import { binaryPath } from "../../../src/cluster/package-files.ts";
import { canRoll, isAtLeast, type Release } from "../../release/releases.ts";
import { type Build, importFrom } from "../../stage/build.ts";
import { run } from "../../stage/child.ts";
import { eventually, leaderOf, type Stage, type StagedNode } from "../../stage/stage.ts";
import { type Check, check, same } from "../experiment.ts";

export interface OldBuild extends Build {
  readonly release: Release;
  /** The root of its package. */
  readonly directory: string;
}

/** Checks with a client of this build what the old build has stored. */
type Reader = (client: BalsaClient) => Promise<readonly Check[]>;
type Fields = Readonly<Record<string, unknown>>;

const giveUpMs = 60_000;
const dayMs = 86_400_000;

export async function clientOf({ directory }: OldBuild): Promise<typeof BalsaClient> {
  return (await importFrom<{ BalsaClient: typeof BalsaClient }>(directory, "balsa/client")).BalsaClient;
}

/** `nodes` run the old build. Call the result once they are upgraded. */
export async function storeWith(old: OldBuild, nodes: readonly StagedNode[]): Promise<() => Promise<readonly Check[]>> {
  const leader = await leaderOf(nodes);
  const OldClient = await clientOf(old);
  const client = new OldClient({ endpoints: nodes.map((node) => node.url) });
  const readers: Reader[] = [];
  try {
    readers.push(await storeKey(client));
    if (isAtLeast(old.release, "0.3.0")) readers.push(await storeSession(old, client), await storeSchedule(client));
  } finally {
    client.close();
  }
  const readUpgraded = (): Promise<readonly Check[]> => readAll(readers, nodes, "after the upgrade");
  if (!isAtLeast(old.release, "0.2")) return readUpgraded;
  const backup = await saveBackup(leader, old.binary);
  return async () => {
    const checks = [...(await readUpgraded()), ...(await readRestored(readers, backup, binaryPath(), "in its backup"))];
    if (!canRoll(old.release)) return checks;
    const newBackup = await saveBackup(await leaderOf(nodes), binaryPath());
    return [...checks, ...(await readRestored(readers, newBackup, old.binary, "it restores this build's backup"))];
  };
}

interface Backup {
  readonly stage: Stage;
  readonly file: string;
}

async function saveBackup({ stage, url }: StagedNode, binary: string): Promise<Backup> {
  const file = join(stage.directory, `${randomUUID()}.balsa`);
  await run(process.execPath, [binary, "snapshot", "save", file, "--endpoints", url]);
  return { stage, file };
}

/** `binary` restores the backup, and runs the node. */
async function readRestored(
  readers: readonly Reader[],
  { stage, file }: Backup,
  binary: string,
  where: string,
): Promise<readonly Check[]> {
  const [node] = await stage.createNodes(1);
  if (node === undefined) throw new RangeError("there is no node");
  await run(process.execPath, [binary, "snapshot", "restore", file, "--id", node.id, "--data", node.data]);
  await node.start([], binary);
  try {
    return await readAll(readers, [node], where);
  } finally {
    await node.stop();
  }
}

async function readAll(readers: readonly Reader[], nodes: readonly StagedNode[], where: string): Promise<Check[]> {
  await using client = new BalsaClient({ endpoints: nodes.map((node) => node.url), timeoutMs: giveUpMs });
  const checks = await Promise.all(readers.map((read) => read(client)));
  return checks.flat().map((each) => ({ ...each, what: `${where}: ${each.what}` }));
}

async function storeKey(oldClient: BalsaClient): Promise<Reader> {
  const value = { colour: "blue" };
  await oldClient.put("stored", JSON.stringify(value));
  return async (client) => [unchanged("a key", value, await fieldsOf(client, "stored"))];
}

async function storeSession({ directory }: OldBuild, oldClient: BalsaClient): Promise<Reader> {
  const old = await importFrom<{ sessionStore: typeof sessionStore }>(directory, "balsa/express-session");
  const session = { user: "ada", cookie: { originalMaxAge: dayMs } } as SessionData;
  const save = (store: SessionStore): Promise<void> => promisify(store.set.bind(store))("id", session);
  await save(old.sessionStore(oldClient));
  const before = await fieldsOf(oldClient, "sessions/id");
  return async (client) => {
    const store = sessionStore(client);
    const found = await promisify(store.get.bind(store))("id");
    await save(store);
    return [
      unchanged("a session", session, found),
      keepsFields("session", before, await fieldsOf(client, "sessions/id")),
    ];
  };
}

async function storeSchedule(oldClient: BalsaClient): Promise<Reader> {
  const key = "balsa/schedule/stored/state";
  await runTick(oldClient);
  const before = await fieldsOf(oldClient, key);
  return async (client) => {
    await runTick(client);
    const after = await fieldsOf(client, key);
    const [from, to] = [String(before["last"]), String(after["last"])];
    return [
      unchanged("a schedule's start", before["since"], after["since"]),
      check("its last tick", `> ${from}`, to, Date.parse(to) > Date.parse(from)),
      keepsFields("schedule", before, after),
    ];
  };
}

async function runTick(client: BalsaClient): Promise<void> {
  let runs = 0;
  let lastError = "no error";
  const onError = (error: unknown): void => {
    lastError = messageOf(error);
  };
  const task = client.schedule("stored", "* * * * * *", () => runs++, { onError });
  const hasRun = await eventually(giveUpMs, () => runs > 0);
  await task.stop();
  if (!hasRun) throw new Error(`the schedule does not run: ${lastError}`);
}

async function fieldsOf(client: BalsaClient, key: string): Promise<Fields> {
  const item = await client.get(key);
  if (item === undefined) throw new Error(`the key ${key} is missing`);
  return JSON.parse(textOf(item.value)) as Fields;
}

function unchanged(what: string, before: unknown, after: unknown): Check {
  return same(what, "unchanged", isDeepStrictEqual(before, after) ? "unchanged" : JSON.stringify(after ?? null));
}

/** Checks that this build still writes each field. A read alone would miss the renaming of an optional one. */
function keepsFields(what: string, before: Fields, after: Fields): Check {
  const names = Object.keys(before);
  return same(`fields of the rewritten ${what}`, names.join(", "), names.filter((name) => name in after).join(", "));
}
