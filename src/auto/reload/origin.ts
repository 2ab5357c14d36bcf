/**
 * @module
 * The code that made a call, read from V8's stack, and what two such origins reveal about a reload. No loader announces
 * that it evaluates a module again, and only those of Node.js tell evaluations apart: by URL or by `require.cache`.
 *
 * Relies on an internal: the call sites of modules that Vite evaluates. Tested in `test/project/install/vite.test.ts`.
 */

import { findSourceMap, type SourceMap, type SourceMapping } from "node:module";
import { isAbsolute } from "node:path";
import { processMap } from "./process-state.ts";

export interface StackFrame {
  /** The source file, the same for all evaluations. */
  readonly file: string;
  /** The script's URL and the hash of its code. Evaluations of unchanged code may share it. */
  readonly version: string;
  readonly position: string;
  /** Whether Node.js loaded it itself, so that each evaluation has its own version. */
  readonly isNative: boolean;
  /** Whether it is a module's own code, outside any function. */
  readonly isTopLevel: boolean;
}

/** The program's frames, the innermost first, up to the first top level. Includes callers that await. */
export type CallOrigin = readonly StackFrame[];

const framesMax = 64;

export function captureOrigin(): CallOrigin {
  const sites = callSites();
  const ownFolder = scriptOf(sites[0]).replace(/(?<=dist[/\\]src[/\\])bundle[/\\].*$|auto\/reload\/origin\.[jt]s$/, "");
  const frames = sites
    .filter((site) => !scriptOf(site).startsWith(ownFolder))
    .map(frameOf)
    .filter(({ file }) => !/^$|^node:|[/\\]node_modules[/\\]|\[turbopack\]|webpack-runtime/.test(file));
  const top = frames.findIndex(({ isTopLevel }) => isTopLevel);
  return top === -1 ? frames : frames.slice(0, top + 1);
}

/** Whether both calls began in one file, and passed through a file that was loaded again in between. */
export function isNewVersion(earlier: CallOrigin, later: CallOrigin): boolean {
  if (earlier.at(-1)?.file !== later.at(-1)?.file) return false;
  return later.some(({ file, version }) => {
    const versions = earlier.filter((frame) => frame.file === file).map((frame) => frame.version);
    return versions.length > 0 && !versions.includes(version);
  });
}

/** Whether the same statements made both calls. */
export function isSamePath(earlier: CallOrigin, later: CallOrigin): boolean {
  const pathOf = (origin: CallOrigin): string => origin.map(({ file, position }) => `${file}:${position}`).join("\n");
  return pathOf(earlier) === pathOf(later);
}

/** Empty if the runtime does not let a program read call sites. */
function callSites(): readonly NodeJS.CallSite[] {
  const prepare: unknown = Reflect.get(Error, "prepareStackTrace");
  const limit = Error.stackTraceLimit;
  try {
    Reflect.set(Error, "prepareStackTrace", (_: Error, sites: NodeJS.CallSite[]) => sites);
    Reflect.set(Error, "stackTraceLimit", framesMax);
    const stack: unknown = new Error("origin").stack;
    return Array.isArray(stack) ? (stack as NodeJS.CallSite[]) : [];
  } finally {
    Reflect.set(Error, "prepareStackTrace", prepare);
    Reflect.set(Error, "stackTraceLimit", limit);
  }
}

function scriptOf(site: NodeJS.CallSite | undefined): string {
  return site?.getScriptNameOrSourceURL() ?? "";
}

function frameOf(site: NodeJS.CallSite): StackFrame {
  const script = scriptOf(site);
  const line = site.getLineNumber() ?? 1;
  const column = site.getColumnNumber() ?? 1;
  // Next.js puts a module into several chunks, whose names change.
  const isChunk = /[/\\]chunks[/\\]/.test(script);
  const map = isChunk ? findSourceMap(script) : undefined;
  const evaluation = isChunk || site.isEval() ? undefined : commonJsEvaluationOf(script);
  const source = mappingAt(map, line, column)?.originalSource;
  // Turbopack wraps a module in a function that has no source.
  const start = mappingAt(map, site.getEnclosingLineNumber() ?? 1, site.getEnclosingColumnNumber() ?? 1);
  const isWrapper = source !== undefined && start === undefined;
  return {
    // Webpack puts the layer, such as `(rsc)`, before the path.
    file: (source ?? script).replace(/\?.*$/, "").replace(/^webpack-internal:\/+\([^)]*\)/, ""),
    version: `${script} ${site.getScriptHash()} ${evaluation ?? 1}`,
    position: `${line}:${column}`,
    isNative: evaluation !== undefined || (!site.isEval() && script.startsWith("file:")),
    isTopLevel: isWrapper || isTopLevel(site),
  };
}

/** Counts the modules that `require.cache` has held for this script. Undefined if none was seen there. */
function commonJsEvaluationOf(script: string): number | undefined {
  if (!isAbsolute(script)) return undefined;
  const seen = processMap<{ readonly module: WeakRef<object>; readonly count: number }>("commonjs-evaluations");
  // Bundlers rewrite a call of an imported `createRequire`.
  const module = process.getBuiltinModule("node:module").createRequire(script).cache[script];
  const last = seen.get(script);
  if (module === undefined || module === last?.module.deref()) return last?.count;
  const count = (last?.count ?? 0) + 1;
  seen.set(script, { module: new WeakRef(module), count });
  return count;
}

/** Undefined if the line has no mapping up to this column. Both count from 1. */
function mappingAt(map: SourceMap | undefined, line: number, column: number): SourceMapping | undefined {
  const entry: Partial<SourceMapping> | undefined = map?.findEntry(line - 1, column - 1);
  return entry?.generatedLine === line - 1 ? (entry as SourceMapping) : undefined;
}

/** A module's code begins with its script. Vite wraps it by `new AsyncFunction`. */
function isTopLevel(site: NodeJS.CallSite): boolean {
  const name = site.getFunctionName() ?? "";
  if (/module[ _]+evaluation/.test(name)) return true; // Turbopack
  if (site.getEnclosingLineNumber() !== 1) return false;
  return site.isEval()
    ? ["", "eval", "anonymous"].includes(name)
    : name === "" && site.getEnclosingColumnNumber() === 1;
}
