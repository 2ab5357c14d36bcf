/**
 * @module
 * Takes the TypeScript examples from their pages, and saves and compiles the programs that tests build around them.
 */

import { mkdirSync, readFileSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { run } from "../../../scripts/stage/child.ts";
import { temporaryDirectory } from "../host/temporary.ts";

const root = join(import.meta.dirname, "../../..");

export interface Block {
  /** The nearest heading above it. */
  readonly heading: string;
  readonly text: string;
}

/** The code blocks of one language. `page` is a path from the project's root. */
export function blocksOf(page: string, language: string): Block[] {
  const parts = readFileSync(join(root, page), "utf8").matchAll(/^#+ ([^\n]+)|^```(\w*)\n(.*?)^```$/gms);
  const blocks: Block[] = [];
  let heading = "";
  for (const [, title, found, text = ""] of parts) {
    heading = title ?? heading;
    if (found === language) blocks.push({ heading, text });
  }
  return blocks;
}

/** Joins the `ts` blocks of a page: all of them, those under a heading, or the one at an index among those. */
export function example(page: string, heading?: string, index?: number): string {
  const blocks = blocksOf(page, "ts")
    .filter((block) => heading === undefined || block.heading === heading)
    .filter((_, at) => index === undefined || at === index);
  if (blocks.length === 0) throw new Error(`${page} has no example under the heading "${heading}"`);
  return blocks.map(({ text }) => text).join("\n");
}

/** Returns the path of the program. */
export function saveProgram(code: string): string {
  return join(createProject({ program: code }), "program.ts");
}

/**
 * Compiles programs with the project's strict settings, changed by `options`, and rejects with the compiler's errors.
 * Returns the directory, which has `NAME.js` for each.
 */
export async function compilePrograms(programs: Readonly<Record<string, string>>, options = {}): Promise<string> {
  const directory = createProject(programs);
  // An example may leave the use of a variable to its reader.
  const ofApps = { composite: false, declaration: false, isolatedDeclarations: false, noUnusedLocals: false };
  const compilerOptions = { ...ofApps, rootDir: ".", outDir: ".", ...options };
  const files = Object.keys(programs).map((name) => `${name}.ts`);
  const config = { extends: join(root, "tsconfig.base.json"), compilerOptions, files };
  writeFileSync(join(directory, "tsconfig.json"), JSON.stringify(config));
  await run(process.execPath, [join(root, "node_modules/typescript/bin/tsc")], { cwd: directory });
  return directory;
}

/** Compiles with the settings of a NestJS app, whose decorators Node.js cannot run. Returns the path of the program. */
export async function compileNestProgram(program: string): Promise<string> {
  const decorators = { experimentalDecorators: true, emitDecoratorMetadata: true, erasableSyntaxOnly: false };
  return join(await compilePrograms({ program }, { ...decorators, skipLibCheck: false }), "program.js");
}

/** A temporary directory with `NAME.ts` for each program. They can import this build, and the project's packages. */
function createProject(programs: Readonly<Record<string, string>>): string {
  const parent = temporaryDirectory();
  const directory = join(parent, "app");
  mkdirSync(join(directory, "node_modules"), { recursive: true });
  symlinkSync(join(root, "node_modules"), join(parent, "node_modules"), "junction");
  symlinkSync(root, join(directory, "node_modules/balsa"), "junction");
  writeFileSync(join(directory, "package.json"), '{"type":"module"}');
  for (const [name, code] of Object.entries(programs)) writeFileSync(join(directory, `${name}.ts`), code);
  return directory;
}
