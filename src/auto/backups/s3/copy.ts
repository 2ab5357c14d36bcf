/**
 * @module
 * Describes the program's S3 client as plain data. The client needs the main thread's event loop, so while the process
 * exits, other threads make their own from this description.
 *
 * Relies on an internal: the `configProvider` of the AWS SDK's request handler. Tested in
 * `test/unit/auto/backups/s3/copy.test.ts`.
 */

import { Agent as PlainAgent } from "node:http";
import { Agent } from "node:https";
import type { S3ClientConfig } from "@aws-sdk/client-s3";
import type { BackupStore } from "../options.ts";
import type { Folder } from "./folder.ts";
import type { S3 } from "./request.ts";

/** It holds credentials, so no log, error or status may show it. */
export interface BucketCopy {
  readonly folder: Folder;
  readonly settings: S3ClientConfig;
}

/** Registered, because the store may come from another copy of this module, by `balsa/s3`. */
export const copyBucket: unique symbol = Symbol.for("balsa.copy-bucket");

export interface CopyableStore extends BackupStore {
  /** Gives the copy, or why one would behave differently. Rejects if a setting cannot be resolved now. */
  readonly [copyBucket]?: () => Promise<BucketCopy | string>;
}

/** Each is a value, or a function that gives one. The SDK renews `credentials` five minutes before they expire. */
const clientSettings = [
  "credentials",
  "region",
  "signingRegion",
  "sigv4aSigningRegionSet",
  "authSchemePreference",
  "systemClockOffset",
  "profile",
  "endpoint",
  "ignoreConfiguredEndpointUrls",
  "forcePathStyle",
  "bucketEndpoint",
  "followRegionRedirects",
  "useAccelerateEndpoint",
  "useArnRegion",
  "useDualstackEndpoint",
  "useFipsEndpoint",
  "useGlobalEndpoint",
  "disableS3ExpressSessionAuth",
  "requestChecksumCalculation",
  "responseChecksumValidation",
  "expectContinueHeader",
  "maxAttempts",
];

/** What the SDK's `NodeHttpHandler` resolves its options to. Later versions create the plain agent on demand. */
interface HandlerConfig {
  readonly httpsAgent?: object;
  readonly httpAgent?: object;
  readonly httpAgentProvider?: () => Promise<object>;
}

export function copyable(store: BackupStore, folder: Folder, { sdk, client }: S3): CopyableStore {
  const methods = { ...store };
  let usual: S3["client"] | undefined;
  async function copy(this: BackupStore): Promise<BucketCopy | string> {
    // A copy would bypass a wrapper, which may encrypt the backups.
    if ((["list", "read", "write", "delete"] as const).some((name) => this[name] !== methods[name]))
      return "the program has wrapped it";
    usual ??= new sdk.S3Client({ region: "us-east-1" });
    if (hasOwnCode(client, usual)) return "its client has middleware or an endpoint provider of its own";
    const requestHandler = await agentsOf(client);
    if (requestHandler === null) return "its client has a request handler or an agent of its own";
    const settings = { requestHandler, ...(await settingsOf(client)) };
    return { folder, settings: structuredClone(settings) };
  }
  return { ...store, [copyBucket]: copy };
}

function hasOwnCode(client: S3["client"], usual: S3["client"]): boolean {
  // The two clients may come from different copies of the SDK.
  const codeOf = ({ middlewareStack, config }: S3["client"]): string =>
    [...middlewareStack.identify(), config.endpointProvider.name].join();
  return Object.hasOwn(client, "send") || codeOf(client) !== codeOf(usual);
}

async function settingsOf({ config }: S3["client"]): Promise<object> {
  const settings: Record<string, unknown> = {};
  for (const name of clientSettings) {
    const setting: unknown = Reflect.get(config, name);
    const value: unknown = typeof setting === "function" ? await setting() : setting;
    if (value !== undefined) settings[name] = name === "credentials" ? keysOf(value as Record<string, unknown>) : value;
  }
  return settings;
}

/** Without the time of expiry, since the thread could not renew them. */
function keysOf({ accessKeyId, secretAccessKey, sessionToken }: Record<string, unknown>): object {
  return { accessKeyId, secretAccessKey, sessionToken };
}

/** The options of the client's agents, such as a private CA. Null unless those are Node.js's own, with plain data. */
async function agentsOf({ config }: S3["client"]): Promise<object | null> {
  const handler = await (config.requestHandler as { configProvider?: Promise<HandlerConfig> }).configProvider;
  const plain = handler?.httpAgent ?? (await handler?.httpAgentProvider?.());
  if (plain?.constructor !== PlainAgent || handler?.httpsAgent?.constructor !== Agent) return null;
  const optionsOf = (agent: object): object => ({ ...(agent as Agent).options, keepAlive: false });
  try {
    return structuredClone({ httpAgent: optionsOf(plain), httpsAgent: optionsOf(handler.httpsAgent) });
  } catch {
    return null;
  }
}
