#!/usr/bin/env node
/**
 * @module
 * The binary: sizes Node's thread pool, then runs the command line.
 *
 * LevelDB, zlib and the file system share that pool. It takes its size when it is first used. Node's ES module loader
 * reads the entry file through it, so a size that an ES module sets is ignored (measured on Node 20.20). Therefore this
 * folder's package.json makes this one file CommonJS; `command/` is ES modules again.
 */

process.env["UV_THREADPOOL_SIZE"] ??= "16";

interface Program {
  run(args: readonly string[]): Promise<void>;
}

/** Loads the bundled program, unless the compiler has run since it was built. `threadEntry` follows the same rule. */
async function loadProgram(): Promise<Program> {
  const bundle = `${__dirname}/../../threads/main.cjs`;
  const bundledMs = modifiedAtMs(bundle);
  const isCurrent = bundledMs !== undefined && bundledMs >= (modifiedAtMs(`${__dirname}/tsconfig.tsbuildinfo`) ?? 0);
  return isCurrent ? (require(bundle) as Program) : await import("./command/program.ts");
}

function modifiedAtMs(path: string): number | undefined {
  return process.getBuiltinModule("node:fs").statSync(path, { throwIfNoEntry: false })?.mtimeMs;
}

void loadProgram().then((program) => program.run(process.argv.slice(2)));
