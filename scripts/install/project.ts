/**
 * @module
 * An empty project in a temporary directory, in which the package is installed and tried.
 */

import { mkdir, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { messageOf } from "../../src/base/errors/caught.ts";
import { runCommand, withExtraCas } from "./command.ts";
import type { InstallMethod } from "./methods.ts";
import { commonProgram, typedProgram } from "./program.ts";
import type { Source } from "./source.ts";

const installMsMax = 600_000;
const programMsMax = 60_000;

/** This machine lacks something that the install method needs. */
export class Skipped extends Error {}

/** The error codes that package managers print when the registry is unreachable. */
const notFetched = /\b(?:ENOTFOUND|EAI_AGAIN|ECONNREFUSED|ECONNRESET|ETIMEDOUT|ENETUNREACH|ENOTCACHED)\b/;

/** Throws `Skipped` if the registry is unreachable. */
export async function install(command: readonly string[], cwd: string): Promise<void> {
  try {
    await runCommand(command, { cwd, msMax: installMsMax, env: withExtraCas(process.env) });
  } catch (cause) {
    const [code] = notFetched.exec(messageOf(cause)) ?? [];
    throw code === undefined ? cause : new Skipped(`the registry is unreachable: ${code}`);
  }
}

/** Installs the package and runs the test programs. Rejects if a step fails. */
export async function tryInstall(method: InstallMethod, source: Source): Promise<void> {
  const tool = await toolOf(method, source);
  const files = Object.entries(method.files ?? {}).map(([name, text]) => [name, text.replace("<git>", source.gitUrl)]);
  const cwd = await makeProject(join(source.directory, method.name), "module", Object.fromEntries(files));
  const what = method.from === "git" ? source.gitUrl : source.tarball;
  await install([...tool, ...method.add, method.named === true ? `balsa@${what}` : what], cwd);
  await writeFile(join(cwd, "program.js"), method.program);
  await writeFile(join(cwd, "program.cjs"), commonProgram);
  for (const program of ["program.js", "program.cjs"]) {
    await runCommand([process.execPath, program], { cwd, msMax: programMsMax });
  }
  await runCommand([join(cwd, "node_modules", ".bin", "balsa"), "--version"], { cwd, msMax: programMsMax });
}

/** Compiles a small program under each module resolution mode of these TypeScript releases. */
export async function checkTypes(source: Source, releases: readonly number[] = [5, 7]): Promise<void> {
  const cwd = await makeProject(join(source.directory, "types"), "module", { "typed.ts": typedProgram });
  const tools = ["@types/node@26", ...releases.map((release) => `typescript-${release}@npm:typescript@${release}`)];
  await install(["npm", "install", "--no-bin-links", "--prefer-offline", source.tarball, ...tools], cwd);
  for (const one of typesCases.filter(({ typescript }) => releases.includes(typescript))) {
    await writeManifest(cwd, one.packageType);
    const compiler = join(cwd, "node_modules", `typescript-${one.typescript}`, "bin", "tsc");
    await runCommand([process.execPath, compiler, ...compilerOptionsOf(one)], { cwd, msMax: installMsMax });
  }
}

async function makeProject(
  directory: string,
  type: "module" | "commonjs",
  files: Readonly<Record<string, string>>,
): Promise<string> {
  await mkdir(directory);
  await writeManifest(directory, type);
  for (const [name, text] of Object.entries(files)) await writeFile(join(directory, name), text);
  return directory;
}

async function writeManifest(directory: string, type: "module" | "commonjs"): Promise<void> {
  await writeFile(join(directory, "package.json"), JSON.stringify({ name: "project", private: true, type }));
}

/** Fetches the package manager once. */
async function toolOf({ tool }: InstallMethod, { directory }: Source): Promise<readonly string[]> {
  if (tool === undefined) return ["npm"];
  const cwd = join(directory, `tool-${tool.spec.replaceAll(/\W/g, "-")}`);
  await mkdir(cwd, { recursive: true });
  try {
    await runCommand(["npm", "install", "--prefix", cwd, tool.spec], { cwd, msMax: installMsMax });
  } catch (cause) {
    throw new Skipped(`${tool.spec} could not be fetched: ${messageOf(cause).split("\n")[0]}`);
  }
  const command = join(cwd, "node_modules", tool.command);
  return /\.[cm]?js$/.test(command) ? [process.execPath, command] : [command];
}

/** One module resolution mode in which TypeScript must find the package's types. */
export interface TypesCase {
  readonly module: string;
  readonly resolution: string;
  readonly packageType: "module" | "commonjs";
  /** TypeScript 7 has dropped the resolution of Node 10. */
  readonly typescript: 5 | 7;
}

/**
 * `node16` with CommonJS is omitted: TypeScript then assumes that `require` cannot load ES modules. `nodenext` and
 * `node20` do not.
 */
const typesCases: readonly TypesCase[] = [
  { module: "commonjs", resolution: "node10", packageType: "commonjs", typescript: 5 },
  { module: "esnext", resolution: "node10", packageType: "module", typescript: 5 },
  { module: "node16", resolution: "node16", packageType: "module", typescript: 7 },
  { module: "nodenext", resolution: "nodenext", packageType: "module", typescript: 7 },
  { module: "nodenext", resolution: "nodenext", packageType: "commonjs", typescript: 7 },
  { module: "esnext", resolution: "bundler", packageType: "module", typescript: 7 },
  { module: "esnext", resolution: "bundler", packageType: "commonjs", typescript: 7 },
];

function compilerOptionsOf({ module, resolution }: TypesCase): readonly string[] {
  const options = ["--noEmit", "--strict", "--skipLibCheck", "false", "--target", "es2022", "--types", "node"];
  return [...options, "--module", module, "--moduleResolution", resolution, "typed.ts"];
}
