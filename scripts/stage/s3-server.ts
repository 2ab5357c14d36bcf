/**
 * @module
 * A real S3 server on loopback, for tests and experiments: SeaweedFS, whose program is `weed`.
 */

import { rmSync } from "node:fs";
import { mkdtemp, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { CreateBucketCommand, DeleteObjectCommand, PutObjectCommand, S3Client } from "@aws-sdk/client-s3";
import { sleep } from "../../src/base/async/timer.ts";
import { messageOf } from "../../src/base/errors/caught.ts";
import { Child, run } from "./child.ts";
import { freePorts } from "./ports.ts";

const startMsMax = 60_000;

/** The options of an `S3Client`. They are JSON, so a child process can take them. */
export interface S3Config {
  readonly endpoint: string;
  readonly region: string;
  readonly forcePathStyle: true;
  readonly credentials: { readonly accessKeyId: string; readonly secretAccessKey: string };
}

export interface S3Server {
  /** An empty bucket. */
  readonly bucket: string;
  /** For a client with all permissions. */
  readonly config: S3Config;
  /** For a client that the server knows, but that has no permission on `bucket`. */
  readonly deniedConfig: S3Config;
  /** Kills the server, and deletes its data. */
  close(): Promise<void>;
}

/** Why no S3 server can be started, or undefined if one can. */
export async function s3ServerProblem(): Promise<string | undefined> {
  try {
    await run("weed", ["version"]);
    return undefined;
  } catch (cause) {
    const isMissing = (cause as NodeJS.ErrnoException).code === "ENOENT";
    return isMissing ? "there is no `weed` (SeaweedFS) on the PATH" : messageOf(cause);
  }
}

/** Also sets a variable for this process and its later children, so the SDK looks for no instance's credentials. */
export function s3ConfigOf(endpoint: string, user: string): S3Config {
  process.env["AWS_EC2_METADATA_DISABLED"] = "true";
  const credentials = { accessKeyId: user, secretAccessKey: `secret-of-${user}` };
  return { endpoint, region: "us-east-1", forcePathStyle: true, credentials };
}

/** The variables that give the SDK this configuration, for a destination `s3://`. */
export function s3VariablesOf({ endpoint, region, credentials }: S3Config): Record<string, string> {
  return {
    AWS_ENDPOINT_URL_S3: endpoint,
    AWS_IGNORE_CONFIGURED_ENDPOINT_URLS: "false",
    AWS_REGION: region,
    // With a profile, the SDK would ignore the two keys.
    AWS_PROFILE: "",
    AWS_ACCESS_KEY_ID: credentials.accessKeyId,
    AWS_SECRET_ACCESS_KEY: credentials.secretAccessKey,
    AWS_SESSION_TOKEN: "",
    AWS_EC2_METADATA_DISABLED: "true",
  };
}

/** Resolves when the bucket accepts writes. The server is killed if this process exits first. */
export async function startS3Server(): Promise<S3Server> {
  const directory = await mkdtemp(join(tmpdir(), "balsa-s3-"));
  const ports = await freePorts(8);
  const services = ["s3", "master", "volume", "filer"].map((name, at) => ({
    name,
    http: ports[2 * at],
    grpc: ports[2 * at + 1],
  }));
  const endpoint = `http://127.0.0.1:${ports[0]}`;
  const [config, deniedConfig] = [s3ConfigOf(endpoint, "owner"), s3ConfigOf(endpoint, "denied")];
  const identities = [identityOf(config, "Admin"), identityOf(deniedConfig, "Read:another-bucket")];
  await writeFile(join(directory, "identities.json"), JSON.stringify({ identities }));
  const args = [
    ...["-logtostderr", "server", "-dir=.", "-ip=127.0.0.1", "-master.peers=none", "-master.telemetry=false"],
    ...["-volume.max=100", "-volume.minFreeSpace=0", "-s3", "-s3.config=identities.json", "-s3.port.iceberg=0"],
    ...["-s3.localSocket=s3.sock", "-filer.localSocket=filer.sock"],
    ...services.flatMap(({ name, http, grpc }) => [`-${name}.port=${http}`, `-${name}.port.grpc=${grpc}`]),
  ];
  // Without the user's variables, since it would take credentials from `AWS_ACCESS_KEY_ID`.
  const child = new Child("weed", args, { cwd: directory, env: { PATH: process.env["PATH"] }, ownGroup: true });
  const removeFiles = (): void => {
    // No flag moves these sockets.
    const sockets = services.map(({ name, grpc }) => `/tmp/seaweedfs-${name}-grpc-${grpc}.sock`);
    for (const path of [directory, ...sockets]) rmSync(path, { recursive: true, force: true, maxRetries: 5 });
  };
  process.on("exit", removeFiles);
  const ended = child.exited.catch(() => undefined);
  const close = async (): Promise<void> => {
    child.process.kill("SIGKILL");
    await ended;
    process.off("exit", removeFiles);
    removeFiles();
  };
  const server = { bucket: "backups", config, deniedConfig, close };
  try {
    await createBucket(server, child);
    return server;
  } catch (cause) {
    await close();
    const output = String(child.output("both")).slice(-2000);
    throw new Error(`the S3 server did not start: ${messageOf(cause)}\n${output}`, { cause });
  }
}

function identityOf({ credentials }: S3Config, action: string): object {
  const { accessKeyId: accessKey, secretAccessKey: secretKey } = credentials;
  return { name: accessKey, credentials: [{ accessKey, secretKey }], actions: [action] };
}

/**
 * Retries until the server has stored an object, which needs all of its services. Then stores a second one: after its
 * first write, SeaweedFS 4.18 delays all others until it is 15 s old (seaweedfs/seaweedfs#9092).
 */
async function createBucket({ bucket: Bucket, config }: S3Server, child: Child): Promise<void> {
  const client = new S3Client({ ...config, maxAttempts: 1 });
  const abortSignal = AbortSignal.timeout(startMsMax);
  const untilDone = async (send: () => Promise<unknown>): Promise<unknown> => {
    for (;;) {
      try {
        return await send();
      } catch (cause) {
        if (abortSignal.aborted || child.process.exitCode !== null) throw cause;
        await sleep(100);
      }
    }
  };
  try {
    await untilDone(() => client.send(new CreateBucketCommand({ Bucket }), { abortSignal }));
    for (const Body of ["first", "second"])
      await untilDone(() => client.send(new PutObjectCommand({ Bucket, Key: "probe", Body }), { abortSignal }));
    await client.send(new DeleteObjectCommand({ Bucket, Key: "probe" }), { abortSignal });
  } finally {
    client.destroy();
  }
}
