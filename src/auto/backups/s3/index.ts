/**
 * @module
 * The entry point `balsa/s3`: a bucket as the store of `auto`'s backups. No other entry point imports the AWS SDK.
 */

import type { S3Client } from "@aws-sdk/client-s3";
import * as sdk from "@aws-sdk/client-s3";
import { checkArguments } from "../../../client/check/arguments.ts";
import type { BackupStore } from "../options.ts";
import { copyable } from "./copy.ts";
import { parseS3Folder, type S3BackupOptions } from "./folder.ts";
import { bucketStore } from "./store.ts";

export type { S3BackupOptions };

/**
 * Keeps backups in a bucket of S3, or of a service with its API. The client's own settings decide the region, the
 * credentials and the retries. The store never destroys the client. Invalid arguments throw `BAD_REQUEST`. The prefix
 * is an optional folder, without a backslash. A denied listing is an error, never "no backups".
 *
 * At `process.exit()` or a crash, threads save the final backup with a copy of the client's settings, TLS options and
 * latest credentials, which they cannot renew. Your own code cannot be copied: a wrapper of this store, middleware, an
 * endpoint provider, or a request handler or agent. An exit then saves nothing, and says why on stderr.
 *
 * For a proxy, give the client `requestHandler: { httpsAgent: { proxyEnv: process.env } }`. An upload holds three parts
 * in memory. They have 8 MiB each, and grow up to 256 MiB for a backup above 39 GiB.
 *
 * @example
 * const store = s3Backups(new S3Client(), { bucket: "acme-backups", prefix: "shop" });
 * await auto({ name: "shop", backups: { store } });
 */
export function s3Backups(client: S3Client, options: S3BackupOptions): BackupStore {
  checkArguments(arguments, 2, "s3Backups(client, { bucket, prefix })");
  const [folder, s3] = [parseS3Folder(client, options), { sdk, client }];
  return copyable(
    bucketStore(folder, () => s3),
    folder,
    s3,
  );
}
