/**
 * @module
 * The install methods, each with its package manager and the settings that it needs.
 */

import { clientProgram, nodeProgram } from "./program.ts";

export interface InstallMethod {
  /** Selects this method on the command line. */
  readonly name: string;
  /** What `npx` would run: a package, its version, and the file of its command. Undefined: the npm on the PATH. */
  readonly tool?: { readonly spec: string; readonly command: string };
  readonly from: "tarball" | "git";
  /** The package manager's arguments before the package. */
  readonly add: readonly string[];
  /** Yarn needs the package name before its source. */
  readonly named?: boolean;
  /** Files of the project, by name; `<git>` stands for the git URL with its commit. */
  readonly files?: Readonly<Record<string, string>>;
  readonly program: string;
}

const pnpm10 = { spec: "pnpm@10", command: "pnpm/bin/pnpm.cjs" };
const pnpm12 = { spec: "pnpm@12", command: "pnpm/bin/pnpm.mjs" };
const yarn1 = { spec: "yarn@1", command: "yarn/bin/yarn.js" };
const yarn4 = { spec: "@yarnpkg/cli-dist@4", command: "@yarnpkg/cli-dist/bin/yarn.js" };

/** pnpm 12 fails until each install script is allowed or denied. None is needed: the binaries are in the packages. */
const buildsDenied = "allowBuilds:\n  classic-level: false\n  cbor-extract: false\n";
const gitBuildAllowed = `${buildsDenied}  "balsa@<git>": true\n`;
/** Plug'n'Play, Yarn's default, has no fsync. The empty lock file makes the directory a project of its own. */
const yarnFiles = { "yarn.lock": "", ".yarnrc.yml": "nodeLinker: node-modules\n" };

export const withoutScripts: InstallMethod = {
  name: "npm-no-scripts",
  from: "tarball",
  add: ["install", "--omit=dev", "--ignore-scripts"],
  program: nodeProgram,
};

function pnpmMethods(name: string, tool: NonNullable<InstallMethod["tool"]>): readonly InstallMethod[] {
  return (["tarball", "git"] as const).map((from) => {
    const files = { "pnpm-workspace.yaml": from === "git" ? gitBuildAllowed : buildsDenied };
    return { name: `${name}-${from}`, tool, from, add: ["add"], files, program: nodeProgram };
  });
}

/** Yarn 4 rejects `git+file:` URLs, so it has no git method. */
export const installMethods: readonly InstallMethod[] = [
  { name: "npm-tarball", from: "tarball", add: ["install"], program: nodeProgram },
  withoutScripts,
  { name: "npm-client-only", from: "tarball", add: ["install", "--omit=optional"], program: clientProgram },
  { name: "npm-git", from: "git", add: ["install", "--allow-git=root"], program: nodeProgram },
  ...pnpmMethods("pnpm10", pnpm10),
  ...pnpmMethods("pnpm12", pnpm12),
  { name: "yarn1-tarball", tool: yarn1, from: "tarball", add: ["add"], program: nodeProgram },
  {
    name: "yarn1-git",
    tool: yarn1,
    from: "git",
    add: ["add"],
    program: nodeProgram,
  },
  {
    name: "yarn4-tarball",
    tool: yarn4,
    from: "tarball",
    add: ["add"],
    named: true,
    files: yarnFiles,
    program: nodeProgram,
  },
];
