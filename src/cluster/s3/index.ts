/**
 * @module
 * The entry point `balsa/s3`: a bucket as the store of `auto`'s backups. No other entry point loads the AWS SDK.
 */

import { Readable } from "node:stream";
import type { ReadableStream } from "node:stream/web";
import { DeleteObjectCommand, GetObjectCommand, ListObjectsV2Command, type S3Client } from "@aws-sdk/client-s3";
import { onAbort } from "../../base/async/abort.ts";
import { isError } from "../../base/errors/caught.ts";
import type { BackupStore } from "../auto/backups/options.ts";
import { type Folder, folderOf, isFileName, objectOf, type S3BackupOptions } from "./folder.ts";
import { request } from "./request.ts";
import { upload } from "./upload.ts";

export type { S3BackupOptions };

/**
 * Keeps backups in a bucket of S3, or of a service with its API. The client's own settings decide the region, the
 * credentials and the retries. The store never destroys the client. Invalid arguments throw `BAD_REQUEST`.
 *
 * @example
 * const store = s3Backups(new S3Client(), { bucket: "acme-backups", prefix: "shop" });
 * await auto({ name: "shop", backups: { store, restore: true } });
 */
export function s3Backups(client: S3Client, options: S3BackupOptions): BackupStore {
  const folder = folderOf(client, options);
  return {
    location: `s3://${folder.bucket}/${folder.prefix}`.replace(/\/$/, ""),
    list: (signal) => list(client, folder, signal),
    read: (name, signal) => read(client, folder, name, signal),
    write: async (name, chunks, signal) => await upload(client, objectOf(folder, name), chunks, signal),
    delete: (name, signal) => remove(client, folder, name, signal),
  };
}

/** Lists the folder page by page. Its subfolders, and keys that no store would write, belong to others. */
async function* list(client: S3Client, { bucket, prefix }: Folder, signal: AbortSignal): AsyncGenerator<string> {
  let token: string | undefined;
  do {
    const command = new ListObjectsV2Command({
      Bucket: bucket,
      Prefix: prefix,
      Delimiter: "/",
      ContinuationToken: token,
    });
    const page = await request("list", { Bucket: bucket, Key: prefix }, signal, async (abortSignal) => {
      const response = await client.send(command, { abortSignal });
      // The SDK reads the 200 of a server that is not S3 as a listing without keys, which would mean "no backups".
      if (response.IsTruncated === undefined) throw new Error("the response is not a listing; check the endpoint");
      if (response.IsTruncated && [undefined, "", token].includes(response.NextContinuationToken))
        throw new Error("the listing is incomplete, and has no token for its next page");
      return response;
    });
    for (const { Key = "" } of page.Contents ?? []) {
      const name = Key.slice(prefix.length);
      if (Key.startsWith(prefix) && isFileName(name)) yield name;
    }
    token = page.IsTruncated ? page.NextContinuationToken : undefined;
  } while (token !== undefined);
}

async function* read(client: S3Client, folder: Folder, name: string, signal: AbortSignal): AsyncGenerator<Uint8Array> {
  const object = objectOf(folder, name);
  const body = await request("read", object, signal, async (abortSignal) => {
    const { Body } = await client.send(new GetObjectCommand(object), { abortSignal });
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
      const next = await request("read", object, signal, () => chunks.next());
      if (next.done === true) return;
      yield next.value;
    }
  } finally {
    unsubscribe();
    body.destroy();
  }
}

async function remove(client: S3Client, folder: Folder, name: string, signal: AbortSignal): Promise<void> {
  const object = objectOf(folder, name);
  await request("delete", object, signal, async (abortSignal) => {
    try {
      await client.send(new DeleteObjectCommand(object), { abortSignal });
    } catch (cause) {
      // S3 responds with 204 to a missing key, and some other services with 404. A missing bucket is an error.
      if (!isError(cause) || cause.name !== "NoSuchKey") throw cause;
    }
  });
}
