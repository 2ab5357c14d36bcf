/**
 * @module
 * Uploads a stream of unknown length in bounded memory. The object appears only when it is complete.
 */

import { createHash } from "node:crypto";
import { posix } from "node:path";
import type { CompletedPart } from "@aws-sdk/client-s3";
import { joinSignals, unlessAborted } from "../../../base/async/abort.ts";
import { realClock } from "../../../base/async/clock.ts";
import { sleep } from "../../../base/async/timer.ts";
import { isError, messageOf } from "../../../base/errors/caught.ts";
import { warnOnce } from "../../../base/warn.ts";
import { parseBackupName } from "../../decide/backup-name.ts";
import type { S3Object } from "./folder.ts";
import { request, type S3 } from "./request.ts";
import type { UploadPace } from "./upload-pace.ts";

const partsInFlightMax = 3;
/** How long a failed upload waits for its requests in flight. */
const drainMsMax = 3_000;
/**
 * How long the repeat of a silent upload may take. On a thin link it takes bandwidth from the first request, whose limit
 * is longer by this time. So an upload that would finish alone still does.
 */
const repeatMsMax = 60_000;

/** A multipart upload that has started. */
interface Upload extends S3Object {
  readonly UploadId: string | undefined;
}

/** Resolves once S3 has stored the object. An error of `chunks` is passed on unchanged. */
export async function upload(
  s3: S3,
  object: S3Object,
  chunks: AsyncIterable<Uint8Array>,
  pace: UploadPace,
  signal: AbortSignal,
): Promise<void> {
  const parts = partsOf(chunks);
  try {
    const first = await nextPart(parts, signal);
    if (first.isLast) await uploadAtOnce(s3, object, first, pace, signal);
    else await uploadInParts(s3, object, first, parts, signal);
  } finally {
    // Closes the source. Not awaited, because it queues behind a read that may never end.
    parts.return(undefined).catch(() => undefined);
  }
}

/** Later backups and change files wait for a periodic backup. Final backups and change files have their own repeats. */
async function uploadAtOnce(
  s3: S3,
  object: S3Object,
  part: Part,
  pace: UploadPace,
  signal: AbortSignal,
): Promise<void> {
  const put = async (abortSignal: AbortSignal): Promise<void> => {
    const command = new s3.sdk.PutObjectCommand({ ...object, ...(await contentOf(s3, object, part)) });
    await s3.client.send(command, { abortSignal });
  };
  const isPeriodic = parseBackupName(posix.basename(object.Key))?.final === null;
  if (!isPeriodic) return await request(s3, "write", object, signal, put);
  // Only backups set the pace: the markers and change files between them are too small to show it.
  const timedPut = async (abortSignal: AbortSignal): Promise<void> => {
    const startMs = realClock.monotonic();
    await put(abortSignal);
    pace.record(part.bytes.length, realClock.monotonic() - startMs);
  };
  const silenceMs = pace.silenceMsOf(part.bytes.length);
  await request(s3, "write", object, signal, (limit) => repeatedOnce(timedPut, silenceMs, limit), repeatMsMax);
}

/**
 * Runs `put` a second time if it has not ended after `silenceMs`. The first call continues, because it may only be slow.
 * Resolves at the first success, and otherwise rejects with the first call's error.
 */
async function repeatedOnce(
  put: (abortSignal: AbortSignal) => Promise<void>,
  silenceMs: number,
  callerSignal: AbortSignal,
): Promise<void> {
  const running = new Set<AbortController>();
  const start = (attempt: AbortController): Promise<void> => {
    running.add(attempt);
    return unlessAborted(put(attempt.signal), attempt.signal).finally(() => running.delete(attempt));
  };
  const first = start(new AbortController());
  const repeat = async (): Promise<void> => {
    await sleep(silenceMs, callerSignal, { until: first });
    if (running.size === 0 || callerSignal.aborted) return await first;
    const attempt = new AbortController();
    const timer = setTimeout(() => attempt.abort(), repeatMsMax);
    await start(attempt).finally(() => clearTimeout(timer));
  };
  try {
    const either = Promise.any([first, repeat()]).catch(() => first);
    await unlessAborted(either, callerSignal);
  } finally {
    for (const attempt of running) attempt.abort();
  }
}

/** The SDK adds a CRC32 to each body by default. Versions before 3.729 add none, and leave this option as it was given. */
async function addsChecksums({ client }: S3): Promise<boolean> {
  const { requestChecksumCalculation: mode } = client.config;
  return typeof mode === "function" && (await mode()) === "WHEN_SUPPORTED";
}

/** A bucket with Object Lock rejects a body without a checksum. So it gets an MD5 if the SDK adds no CRC32. */
async function contentOf(
  s3: S3,
  { Bucket }: S3Object,
  { bytes: Body }: Part,
): Promise<{ Body: Uint8Array; ContentMD5?: string }> {
  // Amazon's directory buckets support neither an MD5 nor Object Lock.
  if (Bucket.endsWith("--x-s3") || (await addsChecksums(s3))) return { Body };
  try {
    return { Body, ContentMD5: createHash("md5").update(Body).digest("base64") };
  } catch {
    // OpenSSL has no MD5 in FIPS mode, and most buckets need none.
    return { Body };
  }
}

async function nextPart(parts: AsyncIterator<Part>, signal: AbortSignal): Promise<Part> {
  signal.throwIfAborted();
  return (await unlessAborted(parts.next(), signal)).value as Part;
}

async function uploadInParts(
  s3: S3,
  object: S3Object,
  first: Part,
  rest: AsyncIterator<Part>,
  signal: AbortSignal,
): Promise<void> {
  const started = await startUpload(s3, object, signal);
  try {
    signal.throwIfAborted();
    const Parts = await sendParts(s3, started, first, rest, signal);
    const command = new s3.sdk.CompleteMultipartUploadCommand({ ...started, MultipartUpload: { Parts } });
    // S3 can report a failure in the body of a 200. The SDK throws for that, too.
    await request(s3, "write", object, signal, (abortSignal) => s3.client.send(command, { abortSignal }));
  } catch (cause) {
    await abortUpload(s3, started);
    throw cause;
  }
}

/** After an abort it still waits briefly for the response: without the id, nothing could remove the upload. */
async function startUpload(s3: S3, object: S3Object, signal: AbortSignal): Promise<Upload> {
  const cancellation = new AbortController();
  const creating = request(s3, "write", object, cancellation.signal, async (abortSignal) => {
    // The upload has to announce the checksum of its parts.
    const command = new s3.sdk.CreateMultipartUploadCommand(
      (await addsChecksums(s3)) ? { ...object, ChecksumAlgorithm: "CRC32" } : object,
    );
    return await s3.client.send(command, { abortSignal });
  });
  const settled = Promise.allSettled([creating]);
  await unlessAborted(settled, signal).catch(async (reason: unknown) => {
    await sleep(drainMsMax, undefined, { until: settled });
    cancellation.abort(reason);
  });
  return { ...object, UploadId: (await creating).UploadId };
}

/** Sends several parts at once. No part is in flight when it settles. */
async function sendParts(
  s3: S3,
  started: Upload,
  first: Part,
  rest: AsyncIterator<Part>,
  callerSignal: AbortSignal,
): Promise<CompletedPart[]> {
  const failure = new AbortController();
  const cancellation = new AbortController();
  const { signal, release } = joinSignals([callerSignal, failure.signal]);
  const sent: Promise<CompletedPart>[] = [];
  try {
    for (let part = first; ; part = await nextPart(rest, signal)) {
      const sending = sendPart(s3, started, part, cancellation.signal);
      sending.catch((cause: unknown) => failure.abort(cause));
      sent.push(sending);
      if (part.isLast) return await unlessAborted(Promise.all(sent), signal);
      await unlessAborted(Promise.resolve(sent.at(-partsInFlightMax)), signal);
    }
  } catch (cause) {
    // S3 may keep a part that it is still storing when the upload is aborted, even if its request was cancelled.
    await sleep(drainMsMax, undefined, { until: Promise.allSettled(sent) });
    cancellation.abort();
    throw cause;
  } finally {
    release();
  }
}

function sendPart(s3: S3, started: Upload, part: Part, signal: AbortSignal): Promise<CompletedPart> {
  const PartNumber = part.number;
  return request(s3, "write", started, signal, async (abortSignal) => {
    if (PartNumber > partsMax) throw new Error(`the file needs more than the ${partsMax} parts that S3 allows`);
    // The SDK can retry a request whose body is a buffer, but not one whose body is a stream.
    const command = new s3.sdk.UploadPartCommand({ ...started, PartNumber, ...(await contentOf(s3, started, part)) });
    const { ETag, ChecksumCRC32 } = await s3.client.send(command, { abortSignal });
    return { PartNumber, ETag, ChecksumCRC32 };
  });
}

/** S3 charges for the parts of an upload until it is aborted. A failure is a warning, since the caller has an error. */
async function abortUpload(s3: S3, started: Upload): Promise<void> {
  try {
    await request(s3, "abort the upload of", started, undefined, (abortSignal) =>
      s3.client.send(new s3.sdk.AbortMultipartUploadCommand(started), { abortSignal }),
    );
  } catch (error) {
    if (isError(error) && isError(error.cause) && error.cause.name === "NoSuchUpload") return;
    warnOnce(`${messageOf(error)}. Its parts stay in the bucket until a lifecycle rule removes them`);
  }
}

// Cuts a stream of unknown length into the parts of a multipart upload. S3 allows 10 000 parts of 5 MiB to 5 GiB.
// Only the last part may be smaller.

export const partsMax = 10_000;

interface Part {
  /** Counts from 1. */
  readonly number: number;
  readonly bytes: Uint8Array;
  readonly isLast: boolean;
}

/**
 * The size of a part: 8 MiB for the first 5 000, because some services accept only parts of equal size. Then it doubles
 * every 1 000 parts, so that a file can have 523 GiB.
 */
export function partBytes(number: number): number {
  return 8 * 2 ** 20 * 2 ** Math.max(0, Math.ceil(number / 1000) - 5);
}

/** Yields at least one part, which is empty for an empty source. Copies each chunk before it reads the next. */
async function* partsOf(chunks: AsyncIterable<Uint8Array>): AsyncGenerator<Part, void> {
  let number = 1;
  let bytes = Buffer.allocUnsafe(partBytes(number));
  let filled = 0;
  for await (const chunk of chunks) {
    for (let copied = 0; copied < chunk.length;) {
      if (filled === bytes.length) {
        yield { number, bytes, isLast: false };
        bytes = Buffer.allocUnsafe(partBytes(++number));
        filled = 0;
      }
      const piece = chunk.subarray(copied, copied + bytes.length - filled);
      bytes.set(piece, filled);
      filled += piece.length;
      copied += piece.length;
    }
  }
  yield { number, bytes: bytes.subarray(0, filled), isLast: true };
}
