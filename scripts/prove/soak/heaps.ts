/**
 * @module
 * Measures the heaps of all threads of this process through the inspector, after a garbage collection in each.
 */

import { Session } from "node:inspector/promises";

export interface HeapUse {
  /** The heap and the buffers outside it. */
  readonly bytes: number;
  /** Live objects by class, and the entries of sets and maps. Unlike bytes, these do not grow as V8 compiles code. */
  readonly objects: Readonly<Record<string, number>>;
  /** Of event targets and event emitters, except sockets: those come and go with the connection pools. */
  readonly listeners: number;
}

type Post = (method: string, params?: object) => Promise<unknown>;

interface Remote {
  readonly objectId: string;
  readonly value: unknown;
}

/** Raft caches the newest 4 MiB of entries, which takes an idle app hours to fill. Only their bytes are counted. */
const logEntryClasses = ["Object", "Uint8Array"];

/** Returns the sum over the main thread and all workers. */
export async function measureHeaps(): Promise<HeapUse> {
  const objects: Record<string, number> = {};
  let [bytes, listeners] = [0, 0];
  await forEachThread(async (post, url) => {
    const heap = await measureHeap(post);
    bytes += heap.bytes;
    listeners += heap.listeners;
    for (const [name, count] of Object.entries(heap.objects)) {
      if (!(url.endsWith("/raft.cjs") && logEntryClasses.includes(name))) objects[name] = (objects[name] ?? 0) + count;
    }
  });
  return { bytes, objects, listeners };
}

export async function collectGarbage(): Promise<void> {
  await forEachThread((post) => post("HeapProfiler.collectGarbage"));
}

async function forEachThread(visit: (post: Post, url: string) => Promise<unknown>): Promise<void> {
  const session = new Session();
  session.connect();
  try {
    const threads: { url: string; post: Post }[] = [
      { url: "", post: (method, params) => session.post(method, params) },
    ];
    const sessionIds: string[] = [];
    session.on("NodeWorker.attachedToWorker", ({ params }) => {
      sessionIds.push(params.sessionId);
      threads.push({ url: params.workerInfo.url, post: postToWorker(session, params.sessionId) });
    });
    await session.post("NodeWorker.enable", { waitForDebuggerOnStart: false });
    for (const { url, post } of threads) {
      await visit(post, url).catch((cause: unknown) => {
        if (!(cause instanceof WorkerEnded)) throw cause;
      });
    }
    // `disconnect` leaves the workers' sessions open, and their memory would count as the app's leak.
    for (const sessionId of sessionIds) await session.post("NodeWorker.detach", { sessionId });
  } finally {
    session.disconnect();
  }
}

async function measureHeap(post: Post): Promise<HeapUse> {
  const objectGroup = "soak";
  const remote = async (method: string, params: object): Promise<Remote> => {
    const response = (await post(`Runtime.${method}`, { ...params, objectGroup })) as Record<string, Remote>;
    const found = response["exceptionDetails"] === undefined ? (response["result"] ?? response["objects"]) : undefined;
    if (found === undefined) throw new Error(`${method} failed: ${JSON.stringify(response)}`);
    return found;
  };
  const prototype = await remote("evaluate", { expression: "Object.prototype" });
  // This collects garbage first.
  const { objectId } = await remote("queryObjects", { prototypeObjectId: prototype.objectId });
  const use = await remote("callFunctionOn", { objectId, functionDeclaration: String(census), returnByValue: true });
  await post("Runtime.releaseObjectGroup", { objectGroup });
  return use.value as HeapUse;
}

/** Runs in the measured thread, on all of its live objects. It calls no getter, and uses nothing of this module. */
function census(this: readonly object[]): HeapUse {
  const own = (object: object | null | undefined, key: string | symbol): unknown =>
    Object.getOwnPropertyDescriptor(object ?? {}, key)?.value;
  const { heapUsed, external } = process.memoryUsage();
  const objects: Record<string, number> = {};
  const { isMap, isSet } = process.getBuiltinModule("node:util").types;
  const countEntries = (name: string, value: unknown): void => {
    if (!isMap(value) && !isSet(value)) return;
    const size = Reflect.get((isMap(value) ? Map : Set).prototype, "size", value);
    objects[`entries of ${name}`] = (objects[`entries of ${name}`] ?? 0) + size;
  };
  let listeners = 0;
  for (const object of this) {
    const name = own(own(Object.getPrototypeOf(object), "constructor") as object | undefined, "name");
    const key = typeof name === "string" && name !== "" ? name : "Object";
    objects[key] = (objects[key] ?? 0) + 1;
    countEntries(key, object);
    // Node's own collections do not inherit from Object.prototype, so they are found only through their owners.
    for (const symbol of Object.getOwnPropertySymbols(object)) countEntries(String(symbol), own(object, symbol));
    // Node.js keeps an emitter's listeners in `_events`, and each of an event target's in a `Listener`.
    if (key !== "Socket")
      listeners += Object.values(own(object, "_events") ?? {}).flatMap((some: unknown) => some ?? []).length;
  }
  return { bytes: heapUsed + external, objects, listeners: listeners + (objects["Listener"] ?? 0) };
}

/** The threads that write snapshots end when they are idle. */
class WorkerEnded extends Error {}

function postToWorker(session: Session, sessionId: string): Post {
  let pending: { resolve(result: unknown): void; reject(cause: Error): void } | undefined;
  let hasEnded = false;
  session.setMaxListeners(0);
  session.on("NodeWorker.receivedMessageFromWorker", ({ params }) => {
    if (params.sessionId !== sessionId) return;
    const { id, result, error } = JSON.parse(params.message) as Record<string, unknown>;
    if (error !== undefined) pending?.reject(new Error(JSON.stringify(error)));
    else if (id !== undefined) pending?.resolve(result);
  });
  session.on("NodeWorker.detachedFromWorker", ({ params }) => {
    if (params.sessionId !== sessionId) return;
    hasEnded = true;
    pending?.reject(new WorkerEnded());
  });
  return (method, params) =>
    new Promise((resolve, reject) => {
      if (hasEnded) throw new WorkerEnded();
      pending = { resolve, reject };
      const message = JSON.stringify({ id: 1, method, params });
      session.post("NodeWorker.sendMessageToWorker", { sessionId, message }).catch(reject);
    });
}
