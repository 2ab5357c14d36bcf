/**
 * @module
 * A folder in a bucket as a `BackupStore`. The caller supplies the AWS SDK, so that bundlers find no import of it here.
 */

import { Readable } from "node:stream";
import type { ReadableStream } from "node:stream/web";
import type { ListObjectsV2Output } from "@aws-sdk/client-s3";
import { onAbort } from "../../../base/async/abort.ts";
import { isError } from "../../../base/errors/caught.ts";
import { type Folder, formatS3Url, isFileName, s3ObjectOf } from "./folder.ts";
import { endpointAdvice, hedged, request, type S3 } from "./request.ts";
import { upload } from "./upload.ts";
import { type PacedStore, resetPace, UploadPace } from "./upload-pace.ts";

/** Every listing has one of these. */
const listingFields = ["IsTruncated", "NextContinuationToken", "KeyCount", "Contents", "Name"] as const;

/** Each use of the store calls `connect`. */
export function bucketStore(folder: Folder, connect: () => S3): PacedStore {
  const pace = new UploadPace();
  return {
    location: formatS3Url(folder),
    async *list(signal) {
      yield* list(connect(), folder, signal);
    },
    async *read(name, signal) {
      yield* read(connect(), folder, name, signal);
    },
    write: async (name, chunks, signal) => await upload(connect(), s3ObjectOf(folder, name), chunks, pace, signal),
    delete: async (name, signal) => await remove(connect(), folder, name, signal),
    [resetPace]: () => pace.reset(),
  };
}

/** Lists the folder page by page. Its subfolders, and keys that no store would write, belong to others. */
async function* list(s3: S3, { bucket, prefix }: Folder, signal: AbortSignal): AsyncGenerator<string> {
  let token: string | undefined;
  do {
    const input = { Bucket: bucket, Prefix: prefix, Delimiter: "/", ContinuationToken: token };
    const page = await request(s3, "list", { Bucket: bucket, Key: prefix }, signal, async (limit) => {
      // An instance runs one listing at a time, and its start, its backups and its alarms all wait for that.
      const response = await hedged(limit, (abortSignal) =>
        s3.client.send(new s3.sdk.ListObjectsV2Command(input), { abortSignal }),
      );
      // The SDK reads the 200 of a server that is not S3 as a listing without keys, which would mean "no backups".
      if (listingFields.every((field) => response[field] === undefined))
        throw new Error(`the response is not a listing. ${endpointAdvice}`);
      if (hasNextPage(response) && [undefined, "", token].includes(response.NextContinuationToken))
        throw new Error("the listing is incomplete, and has no token for its next page");
      return response;
    });
    for (const { Key = "" } of page.Contents ?? []) {
      const name = Key.slice(prefix.length);
      if (Key.startsWith(prefix) && isFileName(name)) yield name;
    }
    token = hasNextPage(page) ? page.NextContinuationToken : undefined;
  } while (token !== undefined);
}

/** Some services leave out `IsTruncated`. */
function hasNextPage({ IsTruncated, NextContinuationToken = "" }: ListObjectsV2Output): boolean {
  return IsTruncated ?? NextContinuationToken !== "";
}

async function* read(s3: S3, folder: Folder, name: string, signal: AbortSignal): AsyncGenerator<Uint8Array> {
  const object = s3ObjectOf(folder, name);
  const body = await request(s3, "read", object, signal, async (abortSignal) => {
    const { Body } = await s3.client.send(new s3.sdk.GetObjectCommand(object), { abortSignal });
    // A client that uses `fetch` returns a web stream.
    const stream = "getReader" in (Body as object) ? Readable.fromWeb(Body as ReadableStream) : (Body as Readable);
    // Without a listener, an error before the first read would end the process. The read still gets it.
    return stream.on("error", () => undefined);
  });
  const chunks: AsyncIterator<Uint8Array> = body[Symbol.asyncIterator]();
  // Frees the connection even if the caller never reads on.
  const unsubscribe = onAbort(signal, () => body.destroy());
  try {
    for (;;) {
      const next = await request(s3, "read", object, signal, () => chunks.next());
      if (next.done === true) return;
      yield next.value;
    }
  } finally {
    unsubscribe();
    body.destroy();
  }
}

async function remove(s3: S3, folder: Folder, name: string, signal: AbortSignal): Promise<void> {
  const object = s3ObjectOf(folder, name);
  await request(s3, "delete", object, signal, async (abortSignal) => {
    try {
      await s3.client.send(new s3.sdk.DeleteObjectCommand(object), { abortSignal });
    } catch (cause) {
      // S3 responds with 204 to a missing key, and some other services with 404. A missing bucket is an error.
      if (!isError(cause) || cause.name !== "NoSuchKey") throw cause;
    }
  });
}
