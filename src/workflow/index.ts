/**
 * @module
 * The entry point of `balsa/workflow`: a backend for the Workflow SDK, whose durable functions then keep their runs in
 * Balsa. It is experimental.
 *
 * Relies on an internal: the globals in which the SDK keeps its World. Tested in `test/project/install/workflow.ts`.
 */

import { lazyImport } from "../base/async/lazy-import.ts";
import { messageOf } from "../base/errors/caught.ts";
import { isObject } from "../base/json/object.ts";
import type { BalsaClient } from "../client/balsa-client.ts";
import { checkOwnClient } from "../client/internals.ts";
import { badRequest } from "../client/support/call-error.ts";
import type { BalsaWorld } from "./balsa-world.ts";
import { parseWorldOptions, type WorldOptions } from "./options.ts";
import { worldError } from "./store.ts";
import { assembleWorld, type OwnWorld, routeKey } from "./world.ts";

export type { BalsaWorld, WorldOptions };

/** A client, or what has one, such as an instance of `auto`. */
export type WorldSource = BalsaClient | { readonly client: BalsaClient };

export interface CreateWorldOptions extends WorldOptions {
  /** Default: a client that finds a node and credentials as the `balsa` command does. */
  readonly client?: BalsaClient | undefined;
}

/** What the SDK's `setWorld` writes. Importing that would load a second copy of its runtime into a bundled app. */
const sdkGlobal = (name: string): symbol => Symbol.for(`@workflow/world//${name}`);
const globals = globalThis as Record<symbol, Partial<OwnWorld> | undefined>;

const loadOpenClient = lazyImport(() => import("../cli/io/open-client.ts"));

/**
 * Makes Balsa the SDK's World before it returns, and lets this process work on runs. It resolves without waiting for
 * the app's server. A second call, as after a reload, replaces the first World.
 *
 * Rejects with `BAD_REQUEST` if the SDK has already used another World, whose runs would be lost.
 *
 * @example
 * const world = await startWorld(auto({ name: "shop" }), { keep: "30d" });
 */
export async function startWorld(
  source: WorldSource | PromiseLike<WorldSource>,
  options: WorldOptions = {},
): Promise<BalsaWorld> {
  const settings = parseWorldOptions("startWorld", options);
  const earlier = globals[sdkGlobal("cache")];
  if ((earlier ?? globals[sdkGlobal("cachePromise")]) !== undefined && earlier?.[routeKey] === undefined)
    throw badRequest("startWorld: the Workflow SDK has already used another World; call startWorld before any await");
  const connected =
    isObject(source) && "then" in source ? Promise.resolve(source).then(clientOf) : Promise.resolve(clientOf(source));
  const world = assembleWorld(() => connected, settings);
  globals[sdkGlobal("cache")] = world;
  globals[sdkGlobal("stubbedCache")] = world;
  if (earlier?.[routeKey] !== undefined) earlier[routeKey].successor = world[routeKey];
  await Promise.all([world.start(), earlier?.close?.()]);
  return world;
}

function clientOf(source: unknown): BalsaClient {
  const client = isObject(source) && "client" in source ? source["client"] : source;
  checkOwnClient(client);
  return client as BalsaClient;
}

/**
 * Creates a World for the SDK's tools and for tests. It works on runs only after `start()`, and never starts a node.
 * Without `client`, the default `name` is `BALSA_WORKFLOW_NAME`, and `close()` closes the World's own client.
 *
 * @example
 * const { data } = await createWorld({ client }).runs.list({ status: "failed" });
 */
export function createWorld(options: CreateWorldOptions = {}): BalsaWorld {
  const settings = parseWorldOptions("createWorld", options, ["client"]);
  const { client, name = process.env["BALSA_WORKFLOW_NAME"] || undefined } = options;
  if (client !== undefined) {
    checkOwnClient(client);
    return assembleWorld(() => Promise.resolve(client), settings);
  }
  const found = parseWorldOptions("createWorld", { ...options, name }, ["client"]);
  let opened: Promise<BalsaClient> | undefined;
  const open = (): Promise<BalsaClient> =>
    findClient(found.keys.runs).catch((cause: unknown) => {
      opened = undefined;
      throw cause;
    });
  const world = assembleWorld(() => (opened ??= open()), found);
  const close = async (): Promise<void> => {
    await world.close();
    (await opened?.catch(() => undefined))?.close();
  };
  return { ...world, close };
}

/** Reads `key` once, so that a wrong address or credential gets advice that fits the SDK's tools. */
async function findClient(key: string): Promise<BalsaClient> {
  const client = await (await loadOpenClient()).openClient({});
  try {
    await client.getItem(key);
    return client;
  } catch (cause) {
    client.close();
    const advice = "Run this in a running app's folder, or set BALSA_ENDPOINTS, and BALSA_SECRET_FILE or BALSA_TOKEN";
    throw worldError(`Cannot read from Balsa. ${advice}. The cause: ${messageOf(cause)}`, 503);
  }
}
