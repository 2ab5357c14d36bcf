#!/usr/bin/env node
/**
 * @module
 * The binary: sizes Node's thread pool, then runs the command line.
 *
 * LevelDB, zlib and the file system share that pool. It takes its size when it is first used. Node's ES module loader
 * reads the entry file through it, so a size that an ES module sets is ignored (measured on Node 20.20). Therefore this
 * folder's package.json makes this one file CommonJS; `command/` is ES modules again.
 */

const ownVariables = process.env["UV_THREADPOOL_SIZE"] === undefined ? ["UV_THREADPOOL_SIZE"] : [];
process.env["UV_THREADPOOL_SIZE"] ??= "16";

interface Program {
  run(args: readonly string[], ownVariables: readonly string[]): Promise<void>;
}

void (require("../../threads/main.cjs") as Program).run(process.argv.slice(2), ownVariables);
