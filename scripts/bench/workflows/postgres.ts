/**
 * @module
 * Starts a PostgreSQL server with default settings, and gives it the tables of the SDK's World.
 */

import { chmodSync, chownSync, mkdirSync } from "node:fs";
import { join } from "node:path";
import { messageOf } from "../../../src/base/errors/caught.ts";
import { Child, run } from "../../stage/child.ts";
import { freePortRange } from "../../stage/ports.ts";
import { eventually, type Stage } from "../../stage/stage.ts";

export const worldPackage = { name: "@workflow/world-postgres", version: "5.10.2" } as const;
const readyMsMax = 30_000;
/** PostgreSQL does not run as root. */
const nobody = { uid: 65_534, gid: 65_534 };

export interface Postgres {
  /** The directory of its programs. */
  readonly programs: string;
  readonly version: string;
}

export async function findPostgres(): Promise<Postgres | { readonly problem: string }> {
  try {
    const programs = (await run("pg_config", ["--bindir"])).stdout.trim();
    const { stdout } = await run(join(programs, "postgres"), ["--version"]);
    return { programs, version: /\d+(\.\d+)?/.exec(stdout)?.[0] ?? "of unknown version" };
  } catch (cause) {
    const isMissing = (cause as NodeJS.ErrnoException).code === "ENOENT";
    return { problem: isMissing ? "no `pg_config` on the PATH names a PostgreSQL server" : messageOf(cause) };
  }
}

/** `project` has the World's package. Returns the server's pid, and the variables with which an app uses it. */
export async function startPostgres(
  stage: Stage,
  { programs }: Postgres,
  project: string,
): Promise<{ readonly pid: number; readonly variables: Readonly<Record<string, string>> }> {
  stage.log("starting PostgreSQL");
  const cwd = join(stage.directory, "postgres");
  mkdirSync(cwd);
  const isRoot = process.getuid?.() === 0;
  if (isRoot) {
    chmodSync(stage.directory, 0o711);
    chownSync(cwd, nobody.uid, nobody.gid);
  }
  const options = { cwd, ...(isRoot ? nobody : {}) };
  await run(join(programs, "initdb"), ["--pgdata", cwd, "--auth", "trust", "--username", "bench"], options);
  const port = await freePortRange(1);
  const args = ["-D", cwd, "-h", "127.0.0.1", "-p", String(port), "-k", ""];
  const server = new Child(join(programs, "postgres"), args, { ...options, ownGroup: true });
  stage.defer(() => {
    server.process.kill("SIGQUIT");
    return server.exited;
  });
  const url = `postgres://bench@127.0.0.1:${port}/postgres`;
  const isReady = async () => (await new Child(join(programs, "pg_isready"), ["--dbname", url]).finish()).code === 0;
  if (!(await eventually(readyMsMax, isReady)))
    throw new Error(`PostgreSQL is not ready: ${String(server.output("both"))}`);
  const variables = { WORKFLOW_TARGET_WORLD: worldPackage.name, WORKFLOW_POSTGRES_URL: url };
  await run(join(project, "node_modules/.bin/bootstrap"), [], { cwd: project, env: { ...process.env, ...variables } });
  return { pid: server.process.pid ?? Number.NaN, variables };
}
