/**
 * @module
 * Parses the destination of backups. Every command imports this, so it loads no code that calls a bucket.
 */

import { StartError } from "../../../base/errors/balsa-error.ts";
import { messageOf } from "../../../base/errors/caught.ts";
import { intendedPath, isUrl, unquote } from "../../../cluster/options/user-path.ts";
import { folderAt, formatS3Url, isBucketUrl } from "./folder.ts";

/** Returns a directory, or `s3://bucket/prefix`. Throws a StartError that begins with `setting`. */
export function intendedDestination(input: string, setting: string): string {
  const text = unquote(input);
  if (!isUrl(text)) return intendedPath(input, setting);
  if (!isBucketUrl(text))
    throw new StartError(
      `${setting} takes a directory or s3://bucket/prefix, and no other URL. For another service with the API of S3, ` +
        "use s3:// and set AWS_ENDPOINT_URL",
    );
  try {
    return formatS3Url(folderAt(text));
  } catch (cause) {
    throw new StartError(`${setting}: ${messageOf(cause)}`);
  }
}
