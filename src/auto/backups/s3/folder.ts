/**
 * @module
 * Validates the arguments of `s3Backups` and URLs of buckets, and maps file names to keys.
 */

import { formatValue } from "../../../base/errors/format-value.ts";
import { isObject } from "../../../base/json/object.ts";
import { checkOptions } from "../../../client/check/options.ts";
import { badRequest, withCallName } from "../../../client/support/call-error.ts";

export interface S3BackupOptions {
  /** The name of an existing bucket, or the ARN of an access point. */
  readonly bucket: string;
  /** The folder in the bucket. Slashes at its ends make no difference. Default: the top of the bucket. */
  readonly prefix?: string | undefined;
}

export interface Folder {
  readonly bucket: string;
  /** Empty, or ends with a slash, so that `shop` does not match the keys of `shop-staging`. */
  readonly prefix: string;
}

/** An object's address, with the SDK's field names. */
export interface S3Object {
  readonly Bucket: string;
  readonly Key: string;
}

/** A key has at most 1024 bytes. This leaves 255 for a name. */
const prefixBytesMax = 768;

/** Throws `BAD_REQUEST` for invalid arguments. */
export function parseS3Folder(client: unknown, options: S3BackupOptions | undefined): Folder {
  try {
    if (!isObject(client) || !("send" in client))
      throw badRequest("the first argument has to be an S3Client of @aws-sdk/client-s3");
    checkOptions("the store", options, { known: ["bucket", "prefix"], rejected });
    return { bucket: checkBucket(options?.bucket), prefix: normalizePrefix(options?.prefix ?? "") };
  } catch (cause) {
    throw withCallName(cause, "s3Backups");
  }
}

/** Whether a destination names a bucket, and not a directory. */
export function isBucketUrl(destination: string): boolean {
  return /^s3:\/\//i.test(destination);
}

/** Parses `s3://bucket/prefix`. As in the AWS CLI, the prefix is not percent-encoded. Throws `BAD_REQUEST`. */
export function folderAt(url: string): Folder {
  const [bucket = "", ...segments] = url.slice("s3://".length).split("/");
  // The URL is not shown: it may hold credentials.
  if (!/^\w[\w.-]*$/.test(bucket) || /[?#@]/.test(url))
    throw badRequest(
      "the URL has to be s3://bucket or s3://bucket/prefix, without credentials, a port or a query. " +
        "Set those in the AWS SDK's variables, such as AWS_ACCESS_KEY_ID and AWS_ENDPOINT_URL",
    );
  return { bucket, prefix: normalizePrefix(segments.join("/")) };
}

export function formatS3Url({ bucket, prefix }: Folder): string {
  return `s3://${bucket}/${prefix}`.replace(/\/$/, "");
}

const rejected = Object.fromEntries(["path", "folder", "directory", "key"].map((name) => [name, "use prefix"]));

function checkBucket(bucket: unknown): string {
  if (typeof bucket === "string" && /^(?:\w[\w.-]*|arn:\S+)$/.test(bucket)) return bucket;
  throw badRequest(`bucket is ${formatValue(bucket)}, and has to be the name of a bucket, without s3:// or a path`);
}

function normalizePrefix(prefix: unknown): string {
  if (typeof prefix !== "string" || Buffer.byteLength(prefix) > prefixBytesMax)
    throw badRequest(`prefix is ${formatValue(prefix)}, and has to be a string of at most ${prefixBytesMax} bytes`);
  const path = prefix.replace(/^\/+|\/+$/g, "");
  if (path === "") return "";
  // Proxies and servers may normalize such a path, and a listing's XML cannot hold most control characters.
  if (path.split("/").some((segment) => /^\.{0,2}$|[\p{Cc}\p{Cs}]/u.test(segment)))
    throw badRequest(
      `prefix is ${formatValue(prefix)}, and may have no control character, and no segment that is empty, "." or ".."`,
    );
  // SeaweedFS stores such a key with a slash instead, and then lists nothing below the prefix.
  if (path.includes("\\"))
    throw badRequest(`prefix is ${formatValue(prefix)}, and may have no backslash. Separate its folders with "/"`);
  return `${path}/`;
}

/** Whether a `BackupStore` allows this name. */
export function isFileName(name: string): boolean {
  return /^(?!\.\.?$)[\w.-]+$/.test(name);
}

/** Throws `BAD_REQUEST` for a name that a listing would not return. */
export function s3ObjectOf({ bucket, prefix }: Folder, name: string): S3Object {
  if (!isFileName(name))
    throw badRequest(`the file name ${formatValue(name)} has to consist of letters, digits, ".", "_" and "-"`);
  return { Bucket: bucket, Key: prefix + name };
}
