/**
 * @module
 * The package's types, as the compilers of its users see them.
 */

import { spawnSync } from "node:child_process";
import { mkdir, mkdtemp, rm, symlink, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { expect } from "chai";
import { describe, it } from "mocha";

const root = fileURLToPath(new URL("../../../", import.meta.url));

const page = `import { BalsaClient, BalsaError, type Change, textOf } from "balsa/client";
const client = new BalsaClient({ endpoints: ["http://127.0.0.1:8091"] });
const changes = client.watch({ prefix: "a/" });
const from: number = await changes.started;
await client.put("a/1", "x", { ttl: "30s" }).catch((error: unknown) => error instanceof BalsaError);
for await (const change of changes) {
  const one: Change = change;
  document.title = textOf(one.key) + from;
}
`;

/** Without Node's types, and with no library that such programs seldom name. */
const forBrowsers = {
  ...{ module: "esnext", moduleResolution: "bundler", customConditions: ["browser"], target: "es2022" },
  ...{ lib: ["es2022", "dom", "dom.asynciterable"], types: [] },
};

const doubles = `import { BalsaClient, type FailedAttempt, type ManagedQueue, type PutOptions, type Queue, type Transaction, type WorkOptions, type WorkQueue } from "balsa/client";
import { type ConditionalSessionStore, type SessionStore, sessionStore } from "balsa/express-session";
declare const client: BalsaClient;
declare function workQueue<T>(name: string): WorkQueue<T>;
declare const store: SessionStore;

// Release 0.3.
class Recording extends BalsaClient {
  override queue<T = unknown>(name: string): WorkQueue<T> {
    return super.queue<T>(name);
  }
}
const clients: Pick<BalsaClient, "queue">[] = [{} as Recording, { queue: workQueue }, { queue: (name) => workQueue(name) }];
client.queue = workQueue;
const stores: (typeof sessionStore)[] = [() => store, (client, options) => sessionStore(client, options)];
const report = (error: unknown, label = "worker"): void => console.error(label, error);
const options: WorkOptions[] = [{ onError: report }, { onError: (error: Error, detail?: { job: string }) => detail }];
client.queue("q").work(() => {}, { onError: report });
options[0]?.onError?.(new Error());

// Release 0.4.
class Pausing extends BalsaClient {
  override queue<T = unknown>(name: string): ManagedQueue<T> {
    return super.queue<T>(name);
  }
}
const mails: ManagedQueue<string> = client.queue("mails");
const managed: ReturnType<BalsaClient["queue"]>["pause"][] = [client.queue("q").pause, client.queue<any>("q").pause];
const conditional: ConditionalSessionStore[] = [sessionStore(client), {} as ReturnType<typeof sessionStore>];
const failures: (FailedAttempt | undefined)[] = [{} as Parameters<NonNullable<WorkOptions["onError"]>>[1]];
mails.work(() => {}, { onError: (_, failed) => failures.push(failed) });
mails.work(() => {}, { onError: (_, failed) => failed?.attempt.toFixed() });
options[0]?.onError?.(new Error(), { id: "a", attempt: 1, dead: false });
const attributesOf = (failed: FailedAttempt): Record<string, string | number | boolean | undefined> => ({ ...failed });
const withValue = (failed: FailedAttempt): { value: string } => ({ value: "mine", ...failed });
const jobs: { queue<T>(name: string): ManagedQueue<T> } = client;
const open: (name: string) => ManagedQueue<string> = client.queue.bind(client);
const paused = ["a"].map(client.queue, client).map((queue) => queue.pause());
const makeStore: (client: BalsaClient) => ConditionalSessionStore = sessionStore;
const mapped = [["a"].map(client.channel, client), ["a"].map(client.tokens.revoke), ["a"].map(client.members.remove)];
const listed = Promise.resolve("a").then(client.members.list);
mails.work(() => {}, { onError: (_, failed = { id: "-", attempt: 0, dead: false }) => failed.id });

// Release 0.5.
const channels: Pick<BalsaClient, "channel"> = { channel: (name, options) => client.channel(name, { durable: options?.durable }) };

// Release 0.6.
const cancelled: Promise<boolean> = client.queue("q").cancel("a");
class Cancelling extends BalsaClient {
  override queue<T = unknown>(name: string): Queue<T> {
    return super.queue<T>(name);
  }
}
const released: Queue<string> = client.queue("q");
const wrapped = client.queue<string>("q");
wrapped.add = (value, options) => released.add(value, options);
wrapped.addMany = released.addMany;
wrapped.work = released.work;
const addOptions: Parameters<Queue<string>["add"]>[1] = {} as Parameters<typeof wrapped.add>[1];
const seen: (PutOptions | Transaction | number | undefined)[] = [({} as PutOptions).expires?.getTime()];
const writer: Pick<BalsaClient, "put" | "txn" | "update"> = {
  put: (key, value, options = {}) => (seen.push(options, options.expires?.getTime()), client.put(key, value, options)),
  txn: (transaction) => (seen.push(transaction), client.txn(transaction)),
  update: (key, change, options) => client.update(key, change, { ...options, timeoutMs: 1 }),
};
class Logging extends BalsaClient {
  override put(key: string, value: string, options?: PutOptions) {
    return super.put(key, value, options);
  }
}
let last: number | undefined;
for (const value of ["a", "b"]) {
  const { modRevision } = await client.put("k", value, { condition: last === undefined ? "absent" : { modRevision: last } });
  last = modRevision;
}
const queues = { mails: client.queue<{ to: string }>("mails"), reports: client.queue<{ month: number }>("reports") };
for (const queue of Object.values(queues)) {
  await queue.add(JSON.parse("{}"));
  await queue.addMany([{ value: JSON.parse("{}") }]);
  queue.work((value, job) => [value, job.id]);
}
const worker = queues.mails.work(() => {}, { onError: () => worker.stop() });
wrapped.work(() => {}, {} as WorkOptions & { rate: number });

// Release 0.7.
export interface TaggedItem extends NonNullable<Parameters<typeof queues.mails.add>[1]> { tag?: string }
export interface TaggedWorker extends NonNullable<Parameters<typeof queues.mails.work>[1]> { tag?: string }
// @ts-expect-error: a rate has no such field.
wrapped.work(() => {}, { rate: { max: 1, duration: 1000 } });
const inferred = { priority: 1, backoff: { type: "fixed", delay: 100 } };
await wrapped.add("a", inferred);
await wrapped.addMany(["a"].map((value) => ({ value, ...inferred })));
await wrapped.add("a", { attempts: 3, backoff: { type: "fixed", delay: 100 } });
await wrapped.addMany([{ value: "a", backoff: "1s" }]);
wrapped.work((value) => value.length, { rate: { max: 1, per: "1s" }, onError: (_, failed) => failed?.dead });
for await (const { value, at } of wrapped.list("delayed")) console.log(value.length, at?.getTime());
await client.put("k", "v", { ...({} as PutOptions), expires: "10m" });
await client.update<number>("k", (count = 0) => count + 1, { expires: "10m" });
await client.txn({ else: [{ txn: { then: [{ put: { key: "k", value: "v", expires: "10m" } }] } }] });

// @ts-expect-error: a number is neither a time nor a duration.
await client.put("k", "v", { expires: 600 });
// @ts-expect-error: in a transaction too.
await client.txn({ then: [{ put: { key: "k", value: "v", expires: 600 } }] });
// @ts-expect-error: another store's name is still unknown.
await client.put("k", "v", { expiresIn: "10m" });
// @ts-expect-error: the names of the options still count.
client.channel("a", { durabel: false });
// @ts-expect-error: the type of the items still counts.
client.queue<string>("q").add(1);
// @ts-expect-error: the options of an item have types.
await wrapped.add("a", { id: "a", backoff: { type: "linear", delay: 100 } });
// @ts-expect-error: the second parameter still has a type.
mails.work(() => {}, { onError: (_, failed) => failed?.missing });
`;

/** The declaration of each export has to name the types of its parameters. */
const exported = (
  entry: string,
): string => `import type { BalsaClient, ElectionOptions, Lock, LockOptions, QueueOptions } from "${entry}";
declare const client: BalsaClient;
export const lock = (options: LockOptions | QueueOptions): Promise<Lock> => client.lock("a", options);
export const shared = (options: Pick<ElectionOptions, keyof LockOptions>): LockOptions => options;
export const elect = (options: LockOptions) => client.elect("a", options);
declare const onChange: (listener: (key: string, value: unknown) => void) => void;
onChange(client.queue("mails").retry);
onChange(client.follow.bind(client));
const queue = client.queue<string>("mails");
export const listen = <V>(on: (listener: (key: string, value: V) => void) => void) => on(queue.retry);
export const logged: typeof queue = { ...queue, retry: (...given) => queue.retry(...given) };
export const traced = <T>(...given: Parameters<BalsaClient["follow"]>) => client.follow<T>(...given);
const following = (...given: Parameters<BalsaClient["follow"]>) => client.follow(...given);
await following("a/", { parse: (text) => text.length });
await client.follow.call(client, "a/", { parse: (text) => text.length });
// @ts-expect-error: the names of the options count through a wrapper too.
await following("a/", { prase: String });
export const length = (await client.follow("a/", { parse: (text) => text.length })).get("b")?.toFixed();
const mixed = await client.follow("a/", { parse: (text) => (text === "" ? 0 : text) });
export const numberOrText: number | string | undefined = mixed.get("b");
type Flag = { kind: "on" } | { kind: "share"; percent: number };
const flag = (await client.follow("a/", { parse: (text) => JSON.parse(text) as Flag })).get("b");
export const percent: number = flag?.kind === "share" ? flag.percent : 100;
for await (const { stack, startedAt } of queue.list("dead", { stacks: true, startTimes: true })) console.log(stack?.length, startedAt?.getTime());
export const details = queue.list("dead");
export const retryAny = (either: typeof queue | ReturnType<typeof numbers>) => either.retry("a", { now: true });
const numbers = () => client.queue<number>("numbers");
// @ts-expect-error: the names of the options still count.
await queue.retry("a", { nwo: true });
// @ts-expect-error: the type of the values still counts.
await client.follow<number>("a/", { parse: String });
export interface Ballot extends ElectionOptions { holders: string[] }
export const mails = { ...client.queue<string>("mails") };
export const channel = client.channel.bind(client);
export const { revoke } = client.tokens;
export const { endpoints, remove, transfer } = client.members;
`;

const nestSettings = `import type { BalsaModuleOptions } from "balsa/nestjs";
export const cronOf = ({ cron }: BalsaModuleOptions) => cron;
`;

async function expectToCompile(program: string, options: object): Promise<void> {
  const directory = await mkdtemp(join(tmpdir(), "balsa-types-"));
  try {
    await mkdir(join(directory, "node_modules"));
    await symlink(root, join(directory, "node_modules", "balsa"));
    await writeFile(join(directory, "package.json"), '{"type":"module"}');
    await writeFile(join(directory, "program.ts"), program);
    const compilerOptions = { ...options, strict: true, noEmit: true };
    await writeFile(join(directory, "tsconfig.json"), JSON.stringify({ compilerOptions, files: ["program.ts"] }));
    const compiler = join(root, "node_modules/typescript/bin/tsc");
    const { stdout, status } = spawnSync(process.execPath, [compiler, "-p", directory], { encoding: "utf8" });
    expect(stdout).to.equal("");
    expect(status).to.equal(0);
  } finally {
    await rm(directory, { recursive: true, force: true });
  }
}

describe("the types of the client", function () {
  this.timeout(60_000);

  it("compile in a program for browsers", () => expectToCompile(page, forBrowsers));

  it("accept the overrides, doubles and callbacks of earlier releases", () =>
    expectToCompile(doubles, { module: "nodenext", target: "es2023", skipLibCheck: true }));

  const programs = { balsa: exported("balsa"), "balsa/client": exported("balsa/client"), "balsa/nestjs": nestSettings };
  for (const [entry, program] of Object.entries(programs)) {
    it(`can be named in the declarations of a program that imports ${entry}`, () => {
      const options = { module: "nodenext", target: "es2023", skipLibCheck: true };
      return expectToCompile(program, { ...options, declaration: true, preserveSymlinks: true });
    });
  }
});
