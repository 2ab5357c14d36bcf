/**
 * @module
 * The store for `s3://bucket/prefix`. It loads the AWS SDK on first use, which then reads its own configuration.
 */

import { untraced } from "../../../base/async/context.ts";
import { sharedLookup } from "../../../base/dns/lookup.ts";
import { StartError } from "../../../base/errors/balsa-error.ts";
import { environmentProxy, proxyNoteOf } from "../../../base/http/environment-proxy.ts";
import { TunnelAgent } from "../../../base/http/tunnel-agent.ts";
import type { Variables } from "../../../cluster/options/variables.ts";
import { packageRequire } from "../../../cluster/package-files.ts";
import type { BackupStore } from "../options.ts";
import type { BucketCopy } from "./copy.ts";
import { folderAt } from "./folder.ts";
import type { S3 } from "./request.ts";
import { bucketStore } from "./store.ts";

const sdkName = "@aws-sdk/client-s3";

/** The store holds no connection between its requests, so it needs no closing. */
export function urlStore(url: string): BackupStore {
  let s3: S3 | undefined;
  return bucketStore(folderAt(url), () => (s3 ??= connect()));
}

/** Stands in for the store of `s3Backups` on another thread. */
export function copiedStore({ folder, settings }: BucketCopy): BackupStore {
  let s3: S3 | undefined;
  return bucketStore(folder, () => {
    const sdk = s3?.sdk ?? loadSdk();
    s3 ??= { sdk, client: new sdk.S3Client(settings) };
    return s3;
  });
}

function loadSdk(): S3["sdk"] {
  return packageRequire()(sdkPath()) as S3["sdk"];
}

/** Finds the SDK without loading it. Throws a StartError if it is not installed. */
export function sdkPath(): string {
  const load = packageRequire();
  try {
    return load.resolve(sdkName);
  } catch (cause) {
    throw new StartError(
      `backups in s3:// need the package ${sdkName}, which is not installed beside balsa. Run: npm install ${sdkName}. ` +
        "If a build step copies only the packages that the program imports, import it once in the program",
      { cause },
    );
  }
}

/**
 * Whether the bucket goes into the path of a request, and not into its host name. The SDK has no variable for this,
 * and uses the host name unless the endpoint is an IP address. But `bucket.minio` or `bucket.localhost` rarely resolves,
 * so an endpoint without TLS gets the path. Public services, some of which accept only the host name, use TLS.
 */
export function usesPathStyle(env: Variables, endpoint = ""): boolean {
  const forced = env["AWS_S3_FORCE_PATH_STYLE"]?.trim().toLowerCase() ?? "";
  if (forced === "") return /^http:/i.test(endpoint);
  if (!["true", "1", "false", "0"].includes(forced))
    throw new StartError("AWS_S3_FORCE_PATH_STYLE has to be true or false");
  return forced === "true" || forced === "1";
}

function connect(): S3 {
  const sdk = loadSdk();
  const proxyEnv = environmentProxy();
  // Requests are seconds apart, and an idle connection would outlast the instance.
  const agent = { keepAlive: false, lookup: sharedLookup(), ...(proxyEnv && { proxyEnv }) };
  const requestHandler = { httpAgent: agent, httpsAgent: proxyEnv === undefined ? agent : new TunnelAgent(agent) };
  // For a request with `Expect: 100-continue`, the SDK would use an agent without this `lookup`.
  const client = new sdk.S3Client({ requestHandler, expectContinueHeader: false });
  // Only the SDK knows the endpoint, which may come from a variable or from its config file.
  const { endpointProvider } = client.config;
  const env = { ...process.env };
  let proxyNote: string | undefined;
  client.config.endpointProvider = (parameters, context) => {
    const endpoint = endpointProvider(
      { ...parameters, ForcePathStyle: usesPathStyle(env, parameters.Endpoint) },
      context,
    );
    proxyNote = proxyNoteOf(proxyEnv, endpoint.url.protocol);
    return endpoint;
  };
  // Backups stay out of the trace of the call that has started the instance.
  const send = client.send.bind(client);
  client.send = ((...values: Parameters<typeof send>) => untraced(() => send(...values))) as typeof send;
  return { sdk, client, proxyNote: () => proxyNote };
}
