/**
 * @module
 * Builds the Dockerfile with Buildah, and uses the image. A chroot needs no container engine: it has the image's files,
 * user and variables, on this machine's network.
 */

import { randomBytes } from "node:crypto";
import { once } from "node:events";
import { chownSync, mkdtempSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";
import { join } from "node:path";
import { Child, run, runInGroup } from "../../stage/child.ts";
import { freePorts } from "../../stage/ports.ts";
import type { Stage } from "../../stage/stage.ts";
import { type Check, type Experiment, note, same } from "../experiment.ts";
import { root, succeeds } from "./tools.ts";

const base = "docker.io/library/node:26-slim";
const user = 1000;

export const image: Experiment = {
  name: "deploy:image",
  claim: "The image builds from a clone and from the package, serves, restores a backup and takes the S3 SDK.",
  does: "Builds both images, adds the SDK as documented, and runs them as their user, with a read-only /tmp.",
  async run(stage) {
    const problem = await whatIsMissing();
    if (problem !== undefined) return [note("the image", `skipped: ${problem}`)];
    const checks: Check[] = [];
    for (const [source, context] of Object.entries({ package: await installPackage(stage), clone: root })) {
      stage.log(`building the image from the ${source}`);
      const recipe = join(context, "scripts/deploy/Dockerfile");
      const built = await build(stage, ["--ignorefile", `${recipe}.dockerignore`, "--file", recipe, context]);
      const found = [...(await serveAndRestore(stage, built)), await addSdk(stage, built)];
      checks.push(...found.map((check) => ({ ...check, what: `${source}: ${check.what}` })));
    }
    return checks;
  },
};

async function whatIsMissing(): Promise<string | undefined> {
  if (process.platform !== "linux" || process.getuid?.() !== 0) return "it needs root on Linux";
  if (!(await succeeds("buildah", ["--version"]))) return "buildah is not installed";
  if (!(await succeeds("buildah", ["inspect", "--type", "image", base]))) return `it needs: buildah pull ${base}`;
  return undefined;
}

/** Returns the directory of the installed package. */
async function installPackage(stage: Stage): Promise<string> {
  stage.log("installing the package");
  const project = mkdtempSync(join(stage.directory, "project-"));
  await runInGroup("npm", ["pack", "--ignore-scripts", "--pack-destination", project], root);
  const tarballs = readdirSync(project).map((name) => join(project, name));
  await runInGroup("npm", ["install", "--prefix", project, "--no-audit", ...tarballs], project);
  return join(project, "node_modules/balsa");
}

/** Returns the image's name. It is removed when the stage closes. */
async function build(stage: Stage, args: readonly string[]): Promise<string> {
  const name = `localhost/balsa-prove-${randomBytes(4).toString("hex")}`;
  await runInGroup("buildah", ["build", "--isolation", "chroot", "--pull-never", "--tag", name, ...args]);
  stage.defer(() => run("buildah", ["rmi", name]));
  return name;
}

interface Container {
  /** The directory that is mounted as /data. */
  readonly volume: string;
  /** The arguments of `buildah` that run a line of shell in the container. */
  readonly argsOf: (line: string) => readonly string[];
}

async function createContainer(stage: Stage, from: string): Promise<Container> {
  const name = (await runInGroup("buildah", ["from", "--pull-never", from])).trim();
  stage.defer(() => run("buildah", ["rm", name]));
  const volume = mkdtempSync(join(stage.directory, "volume-"));
  chownSync(volume, user, user);
  const empty = mkdtempSync(join(stage.directory, "tmp-"));
  const mounts = ["--volume", `${volume}:/data`, "--volume", `${empty}:/tmp:ro`];
  return { volume, argsOf: (line) => ["run", "--isolation", "chroot", ...mounts, name, "--", "sh", "-ec", line] };
}

async function serveAndRestore(stage: Stage, from: string): Promise<readonly Check[]> {
  stage.log("serving and restoring");
  const { volume, argsOf } = await createContainer(stage, from);
  const [http, raft] = (await freePorts(2)).map((port) => `127.0.0.1:${port}`);
  const restore = `--into http://${http} --replace --yes >&2`;
  // One shell runs everything, so the node ends with it.
  const script = `
    balsa serve --id n1 --bootstrap --http ${http} --raft ${raft} >&2 &
    trap "kill $!; wait" EXIT
    export BALSA_ENDPOINTS=${http}
    for attempt in $(seq 60); do balsa put key saved >&2 && break; sleep 1; done
    balsa snapshot save /data/backup.balsa >&2
    echo "user=$(id -u)"
    balsa put key changed >&2
    balsa snapshot restore /data/backup.balsa ${restore}
    echo "file=$(balsa get key)"
    balsa put key changed >&2
    cat /data/backup.balsa | balsa snapshot restore - ${restore}
    echo "pipe=$(balsa get key)"`;
  const output = await runInGroup("buildah", argsOf(script));
  const printed = (name: string): string => new RegExp(`^${name}=(.*)`, "m").exec(output)?.[1] ?? "nothing";
  const safetyBackups = readdirSync(volume).filter((name) => name.startsWith("before-restore-"));
  return [
    same("the user", String(user), printed("user")),
    same("a changed key after --replace from a file", "saved", printed("file")),
    same("a changed key after --replace from a pipe", "saved", printed("pipe")),
    same("safety backups in /data", "2", String(safetyBackups.length)),
  ];
}

/** Builds the lines of the README, and has the command read from a server that has no files. */
async function addSdk(stage: Stage, from: string): Promise<Check> {
  stage.log("adding the S3 SDK");
  const [, lines] = /```dockerfile\n(.*?)```/s.exec(readFileSync(join(root, "scripts/deploy/README.md"), "utf8")) ?? [];
  if (lines === undefined) throw new Error("scripts/deploy/README.md has no lines for an image with S3");
  const context = mkdtempSync(join(stage.directory, "s3-"));
  writeFileSync(join(context, "Dockerfile"), lines.replace("FROM balsa", `FROM ${from}`));
  const { argsOf } = await createContainer(stage, await build(stage, [context]));

  let requested: string | undefined;
  const [port] = await freePorts(1);
  const server = createServer((request, response) => {
    requested ??= request.url?.split("?")[0];
    response.writeHead(404).end();
  });
  await once(server.listen(port, "127.0.0.1"), "listening");
  stage.defer(() => server.close());
  const variables = `AWS_ENDPOINT_URL=http://127.0.0.1:${port} AWS_REGION=us-east-1 AWS_ACCESS_KEY_ID=a AWS_SECRET_ACCESS_KEY=b`;
  const args = argsOf(`${variables} balsa snapshot inspect s3://bucket/app/backup.balsa`);
  const { stderr } = await new Child("buildah", args, { ownGroup: true }).finish();
  return same("with the SDK, it requests", "/bucket/app/backup.balsa", requested ?? stderr.trim());
}
