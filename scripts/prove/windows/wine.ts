/**
 * @module
 * Installs Wine and the Windows build of Node.js, and runs programs with them.
 */

import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { closeSync, existsSync, mkdirSync, openSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { homedir } from "node:os";
import { join, resolve } from "node:path";
import { Skipped } from "../../install/project.ts";
import { run } from "../../stage/child.ts";
import { eventually, type Stage } from "../../stage/stage.ts";

const nodeMajor = 26;
const installMsMax = 900_000;
const stepMsMax = 180_000;

/** Holds node.exe and Wine's prefix between runs. */
const tools = resolve(process.env["WINE_TOOLS"] ?? join(homedir(), ".cache", "balsa-wine"));
const nodeFolder = join(tools, `node-${nodeMajor}`);
const nodeExe = join(nodeFolder, "node.exe");

const environment: NodeJS.ProcessEnv = {
  ...Object.fromEntries(Object.entries(process.env).filter(([name]) => !/^(BALSA_|NODE_|npm_)|DISPLAY$/.test(name))),
  NODE: `Z:${nodeExe.replaceAll("/", "\\")}`, // For batch files, as npm sets it.
  LC_ALL: "C.UTF-8",
  WINEPREFIX: join(tools, "prefix"),
  WINEARCH: "win64",
  WINEDEBUG: "-all",
  // No downloads of Mono and Gecko, and no desktop entries.
  WINEDLLOVERRIDES: "mscoree,mshtml,winemenubuilder.exe=",
};

/** Under Wine, `fstat` fails on a file that a Unix process has opened, which the standard streams are. */
const preload = `const fs = require("node:fs");
const original = fs.fstatSync;
fs.fstatSync = (fd, options) => (fd <= 2 ? fs.statSync(__filename, options) : original(fd, options));
`;

/** A Windows program. Its output goes to a file, because Node.js cannot open a Unix pipe under Wine. */
export class Program {
  readonly #child: ChildProcess;
  readonly #log: string;
  readonly #command: string;

  constructor(args: readonly string[], log: string, cwd: string, env: NodeJS.ProcessEnv = {}) {
    const file = openSync(log, "a");
    this.#child = spawn("wine", args, { cwd, env: { ...environment, ...env }, stdio: ["ignore", file, file] });
    closeSync(file);
    this.#log = log;
    this.#command = args.join(" ");
  }

  get output(): string {
    return readFileSync(this.#log, "utf8");
  }

  /** Waits for the pattern, and returns its first group. Throws if the program ends first, or takes too long. */
  async printed(pattern: RegExp, withinMs: number = stepMsMax): Promise<string> {
    await eventually(withinMs, () => this.#hasEnded() || pattern.test(this.output));
    const match = pattern.exec(this.output);
    if (match === null) throw this.#failure(`did not print ${pattern}`);
    return match[1] ?? match[0];
  }

  /** Waits for the end, and returns the exit code. */
  async ended(): Promise<number | null> {
    if (!(await eventually(stepMsMax, () => this.#hasEnded()))) throw this.#failure("did not end");
    return this.#child.exitCode;
  }

  /** Waits for the end, and returns the output. Throws unless the exit code is 0. */
  async succeeded(): Promise<string> {
    const code = await this.ended();
    if (code !== 0) throw this.#failure(`ended with ${code}`);
    return this.output;
  }

  /** Wine turns SIGINT into Ctrl-C. */
  pressCtrlC(): this {
    this.#child.kill("SIGINT");
    return this;
  }

  async kill(): Promise<void> {
    this.#child.kill("SIGKILL");
    await this.ended();
  }

  #hasEnded(): boolean {
    return this.#child.exitCode !== null || this.#child.signalCode !== null;
  }

  #failure(what: string): Error {
    return new Error(`${this.#command} ${what}: ${this.output.trim().slice(-1_000)}`);
  }
}

/** Starts node.exe. */
export type StartNode = (args: readonly string[], cwd: string, env?: NodeJS.ProcessEnv) => Program;

/**
 * Installs what is missing, and starts Wine's server. Its programs end when the stage closes. Throws `Skipped` if this
 * machine lacks something.
 */
export async function startWine(stage: Stage): Promise<StartNode> {
  await installTools(stage);
  mkdirSync(join(tools, "prefix"), { recursive: true });
  const server = spawn("wineserver", ["--foreground", "--persistent"], { env: environment, stdio: "ignore" });
  const serverEnd = once(server, "exit");
  const stopServer = (): void => void server.kill("SIGINT");
  process.prependListener("exit", stopServer);
  stage.defer(async () => {
    process.off("exit", stopServer);
    stopServer();
    await serverEnd;
  });
  let programs = 0;
  const start: StartNode = (args, cwd, env) => new Program(args, join(stage.directory, `${++programs}.log`), cwd, env);
  stage.log("starting Wine");
  // This also creates the prefix. Node.js rejects Windows 7, which is the default of Wine 8.
  await start(["winecfg", "-v", "win10"], stage.directory).succeeded();
  // Node.js 24 crashes at its start under Wine 8.
  if ((await start([nodeExe, "--eval", ""], stage.directory).ended()) !== 0)
    throw new Skipped(`Node.js ${nodeMajor} does not start under ${await wineVersion()}`);
  const preloadFile = join(stage.directory, "preload.cjs");
  writeFileSync(preloadFile, preload);
  return (args, cwd, env) => start([nodeExe, "--require", `Z:${preloadFile}`, ...args], cwd, env);
}

/** Undefined if Wine is not installed. */
export async function wineVersion(): Promise<string | undefined> {
  return (await run("wine", ["--version"], { env: environment }).catch(() => undefined))?.stdout.trim();
}

async function installTools(stage: Stage): Promise<void> {
  if (process.platform !== "linux" || process.arch !== "x64") throw new Skipped("it needs Linux on x86-64");
  const install = async (what: string, program: string, args: readonly string[]): Promise<void> => {
    stage.log(`installing ${what}`);
    const env = { ...process.env, DEBIAN_FRONTEND: "noninteractive" };
    await run(program, args, { env, timeoutMs: installMsMax }).catch((cause: unknown) => {
      throw new Skipped(`${program} cannot install ${what}: ${String(cause).split("\n").at(-1)}`);
    });
  };
  // The smaller download comes first.
  if (!existsSync(nodeExe)) {
    // A failed install leaves a folder, in which micromamba refuses to install.
    rmSync(nodeFolder, { recursive: true, force: true });
    const source = ["--platform", "win-64", "--override-channels", "-c", "conda-forge", "--no-deps"];
    await install("node.exe", "micromamba", ["create", "-y", "-p", nodeFolder, ...source, `nodejs=${nodeMajor}`]);
  }
  if ((await wineVersion()) !== undefined) return;
  if (process.getuid?.() !== 0) throw new Skipped("Wine is not on the PATH, and only root can install it");
  await install("the package lists", "apt-get", ["update"]);
  await install("Wine", "apt-get", ["install", "--yes", "--no-install-recommends", "wine", "wine64"]);
}
