/**
 * @module
 * Bounds the time of a request to S3, and explains its failure. Retries are left to the user's client, which backs
 * off from throttling (503 SlowDown), other server errors and broken connections.
 */

import type * as Sdk from "@aws-sdk/client-s3";
import { joinSignals, unlessAborted } from "../../../base/async/abort.ts";
import type { Timer } from "../../../base/async/timer.ts";
import { isError, messageOf } from "../../../base/errors/caught.ts";
import type { S3Object } from "./folder.ts";

/** The AWS SDK's module, and a client of it. */
export interface S3 {
  readonly sdk: typeof Sdk;
  readonly client: Sdk.S3Client;
  /** Names the proxy of the latest request, if Balsa has set one. */
  readonly proxyNote?: () => string | undefined;
}

/** The permission that each action needs, and its time limit with all retries. By default the SDK has no limit. */
const actions = {
  list: { permission: "s3:ListBucket", limitMs: 60_000 },
  read: { permission: "s3:GetObject", limitMs: 60_000 },
  // S3 may take several minutes to complete a multipart upload.
  write: { permission: "s3:PutObject", limitMs: 600_000 },
  delete: { permission: "s3:DeleteObject", limitMs: 60_000 },
  // Short, because it delays a caller that may be shutting down.
  "abort the upload of": { permission: "s3:AbortMultipartUpload", limitMs: 5_000 },
} as const;

type Action = keyof typeof actions;

const credentialAdvice = "Check the client's credentials";
const regionAdvice = "Set the client's region to that of the bucket";
export const endpointAdvice = "Check the endpoint: it has to be the service's address, without the bucket's name";
const checksumAdvice =
  "The service may reject the SDK's checksums: set AWS_REQUEST_CHECKSUM_CALCULATION=WHEN_REQUIRED, or the client's " +
  "requestChecksumCalculation";
const objectLockAdvice =
  "A bucket with Object Lock needs checksums: use @aws-sdk/client-s3 3.729 or later, and set neither " +
  "AWS_REQUEST_CHECKSUM_CALCULATION nor the client's requestChecksumCalculation";

/** How services that do not know the SDK's checksums reject a write, if their message does not name a checksum. */
const checksumCodes = new Set(["NotImplemented", "XAmzContentSHA256Mismatch", "BadDigest", "InvalidDigest"]);

/** Advice by error code. Wrong credentials and a wrong clock are a 403, too, which no permission fixes. */
const adviceByCode: Readonly<Record<string, string>> = {
  NoSuchBucket: "Create the bucket, or correct its name",
  NoSuchKey: "The file does not exist",
  InvalidObjectState: "The file is archived: restore it in S3, and exempt the backups from that lifecycle rule",
  CredentialsProviderError: credentialAdvice,
  InvalidAccessKeyId: credentialAdvice,
  SignatureDoesNotMatch: credentialAdvice,
  ExpiredToken: credentialAdvice,
  RequestTimeTooSkewed: "Set this machine's clock",
  PermanentRedirect: regionAdvice,
  AuthorizationHeaderMalformed: regionAdvice,
  SlowDown: "S3 is throttling requests; a higher maxAttempts makes the client retry for longer",
};

/**
 * Runs `send`. Rejects with the reason of `signal`, or with an error whose `cause` is that of the SDK. `extraMs` extends
 * the action's time limit.
 */
export async function request<T>(
  s3: S3,
  action: Action,
  object: S3Object,
  signal: AbortSignal | undefined,
  send: (abortSignal: AbortSignal) => Promise<T>,
  extraMs = 0,
): Promise<T> {
  signal?.throwIfAborted();
  const limitMs = actions[action].limitMs + extraMs;
  const timeout = new AbortController();
  const timer = setTimeout(() => timeout.abort(new Error(`no response within ${limitMs / 1000} s`)), limitMs);
  const joined = joinSignals([signal, timeout.signal]);
  try {
    // The SDK does not observe the signal while it waits for credentials.
    return await unlessAborted(send(joined.signal), joined.signal);
  } catch (cause) {
    signal?.throwIfAborted();
    const note = s3.proxyNote?.();
    const target = `s3://${object.Bucket}/${object.Key}${note === undefined ? "" : ` (${note})`}`;
    throw new Error(`cannot ${action} ${target}: ${explain(cause, action, object)}`, { cause });
  } finally {
    clearTimeout(timer);
    joined.release();
  }
}

/** How long the attempts of `hedged` may be silent before the next one starts. It doubles, up to the maximum. */
const silenceMsMin = 2_000;
const silenceMsMax = 8_000;

/**
 * Runs `send` again while it is silent, and settles like the first attempt that ends. A silent attempt is not aborted
 * before that, because it may only be slow. `send` must be safe to repeat.
 */
export async function hedged<T>(signal: AbortSignal, send: (abortSignal: AbortSignal) => Promise<T>): Promise<T> {
  const running = new Set<AbortController>();
  let timer: Timer | undefined;
  const first = new Promise<T>((resolve, reject) => {
    const start = (silenceMs: number): void => {
      const attempt = new AbortController();
      running.add(attempt);
      timer = setTimeout(start, silenceMs, Math.min(2 * silenceMs, silenceMsMax));
      const run = async (): Promise<T> => await send(attempt.signal).finally(() => running.delete(attempt));
      run().then(resolve, reject);
    };
    start(silenceMsMin);
  });
  try {
    return await unlessAborted(first, signal);
  } finally {
    clearTimeout(timer);
    for (const attempt of running) attempt.abort();
  }
}

function explain(cause: unknown, action: Action, object: S3Object): string {
  if (!isError(cause)) return messageOf(cause);
  const { name, message, $metadata, code } = cause as Partial<Sdk.S3ServiceException> & NodeJS.ErrnoException;
  const status = $metadata?.httpStatusCode;
  // A failed connection to a host with several addresses has a code, but no message.
  const text = (message || (code ?? name)).replace(/\.$/, "");
  // The SDK's error for this has no code.
  if (text === "Region is missing") return `${text}. Set AWS_REGION, or the client's region`;
  const advice =
    compatibilityAdvice({ name, text }, action, object) ??
    adviceByCode[name] ??
    (status === 403 ? permissionAdvice(action, object) : undefined);
  return `${status === undefined ? text : `${status} ${name}: ${text}`}${advice === undefined ? "" : `. ${advice}`}`;
}

/** Advice for errors whose code points away from their cause. */
function compatibilityAdvice(
  { name, text }: { readonly name: string; readonly text: string },
  action: Action,
  { Bucket }: S3Object,
): string | undefined {
  // If the endpoint names the bucket too, a listing asks for a key, or the host name has the bucket twice.
  if ((action === "list" && name === "NoSuchKey") || text.includes(`${Bucket}.${Bucket}.`)) return endpointAdvice;
  if (action !== "write") return undefined;
  if (/object lock/i.test(text) && /checksum|md5/i.test(text)) return objectLockAdvice;
  if (name === "SignatureDoesNotMatch")
    return `${checksumAdvice}. If listings fail too, check the client's credentials`;
  return checksumCodes.has(name) || /checksum|crc32/i.test(text) ? checksumAdvice : undefined;
}

function permissionAdvice(action: Action, { Bucket, Key }: S3Object): string {
  const resource = action === "list" ? `the bucket ${Bucket}` : `${Bucket}/${Key.replace(/[^/]*$/, "*")}`;
  const advice = `The client needs the permission ${actions[action].permission} on ${resource}`;
  return action === "read" ? `${advice}. Without s3:ListBucket, S3 also responds with 403 to a missing file` : advice;
}
