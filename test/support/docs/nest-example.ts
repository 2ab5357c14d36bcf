/**
 * @module
 * Compiles the examples for NestJS, whose decorators Node.js cannot run.
 */

import { cp } from "node:fs/promises";
import { join } from "node:path";
import { run } from "../../../scripts/stage/child.ts";

const root = join(import.meta.dirname, "../../..");

/** Returns the path of the program. It lies in the package, where "balsa" is this build. */
export async function compileNestExample(folder: string): Promise<string> {
  const copy = join(root, "dist/examples", folder, "nestjs");
  await cp(join(root, "test/project/examples", folder, "nestjs.ts.txt"), `${copy}.mts`);
  await run(process.execPath, [
    ...[join(root, "node_modules/typescript/bin/tsc"), `${copy}.mts`, "--ignoreConfig", "--strict"],
    ...["--module", "nodenext", "--types", "node", "--experimentalDecorators", "--emitDecoratorMetadata"],
  ]);
  return `${copy}.mjs`;
}
