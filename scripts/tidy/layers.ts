/**
 * @module
 * Which folder may import which, and the check of a file's imports against that table.
 */

import { posix } from "node:path";

interface Layer {
  /** The layers whose code it may import. */
  readonly code: readonly string[];
  /** The layers from which it may import only types. */
  readonly types: readonly string[];
  /** Modules that it may not import, although the lists allow them. */
  readonly except?: RegExp;
}

const actor = ["base", "storage/format", "actors/runtime", "actors/protocol"];
const belowServer = [...actor, "storage", "raft", "kv", "actors/ingress"];
const belowProtocols = [...belowServer, "server/parse", "server/service", "server/listener"];

/**
 * The layers: folders below `src`, and the other top folders. A file belongs to the last name that matches its path.
 * A name in a list also allows the layers below that folder. A folder that is not in the table may import nothing.
 */
const layers: Readonly<Record<string, Layer>> = {
  base: { code: ["base"], types: [] },
  "base/queue-format.ts": { code: [], types: [] },
  raft: { code: ["raft"], types: [] },
  "raft/members": { code: ["raft"], types: [] },
  kv: { code: ["base/queue-format.ts"], types: ["raft"] },
  client: { code: ["base"], types: [] },
  console: { code: ["base", "client"], types: [] },
  storage: { code: ["base", "raft", "kv", "storage/format"], types: [] },
  "storage/format": { code: ["base", "kv"], types: ["raft"] },
  "actors/runtime": { code: ["base"], types: [] },
  "actors/protocol": { code: ["base"], types: ["raft", "kv"] },
  "actors/transport": { code: ["base", "storage/format"], types: ["raft"] },
  "actors/raft": { code: [...actor, "raft", "actors/transport"], types: ["kv"] },
  "actors/log": { code: [...actor, "storage"], types: ["raft"] },
  "actors/store": { code: [...actor, "storage", "raft", "kv"], types: [] },
  "actors/ingress": { code: [...actor, "raft", "kv"], types: [] },
  server: { code: [...belowServer, "server"], types: [] },
  "server/parse": { code: belowServer, types: [] },
  "server/peers": { code: belowServer, types: [] },
  "server/cache": { code: [...belowServer, "server/parse", "server/peers"], types: [] },
  "server/service": {
    code: [...belowServer, "server/parse", "server/peers", "server/cache"],
    types: [],
    except: /^node:http/,
  },
  "server/status": { code: belowServer, types: ["server/cache", "server/service"] },
  "server/recipes": { code: ["base", "kv", "client", "server/status"], types: [] },
  "server/listener": { code: [...belowServer, "server/parse"], types: ["server/service"] },
  "server/http": {
    code: [...belowProtocols, "server/peers", "server/cache", "server/status", "server/recipes"],
    types: [],
    except: /\/service\/backend\.ts$/,
  },
  cluster: { code: ["base", "raft/members", "client", "storage", "actors", "server"], types: ["raft", "kv"] },
  // The optional layers. The core, above, imports none of them, and none imports another.
  etcd: { code: belowProtocols, types: [], except: /\/service\/backend\.ts$/ },
  testing: { code: ["base", "raft", "kv", "client", "storage", "actors", "server", "cluster"], types: [] },
  auto: { code: ["base", "raft/members", "client", "storage", "actors", "server", "cluster"], types: ["raft", "kv"] },
  adapters: { code: ["base", "client"], types: [] },
  // The entry points.
  cli: { code: ["base", "client", "storage", "cluster", "auto"], types: [] },
  nestjs: { code: ["base", "client", "auto", "adapters"], types: [] },
  workflow: { code: ["base", "client", "cli"], types: [] },
  "index.ts": { code: ["base", "client", "cluster", "auto"], types: ["actors/runtime"] },
  workers: { code: ["storage", "actors", "server", "etcd", "auto"], types: [] },
  scripts: {
    code: ["base", "kv", "client", "storage", "actors/transport", "cluster", "auto", "adapters", "nestjs", "index.ts"],
    types: ["raft"],
  },
};

const importStart = /^(?:import|export)\b(?<type> type)?/;
const target = /(?:\bfrom|\bimport\(|^import) ?"(?<path>[^"]+)"/;

/** Tests may import what they test, and production never imports tests. */
export function layerViolations(
  file: string,
  lines: readonly string[],
): { readonly line: number; readonly why: string }[] {
  if (file.startsWith("test/")) return [];
  const from = layerOf(file);
  const violations: { line: number; why: string }[] = [];
  let typeOnly = false;
  for (const [at, line] of lines.entries()) {
    const start = importStart.exec(line);
    if (start !== null) typeOnly = start.groups?.["type"] !== undefined;
    const path = target.exec(line)?.groups?.["path"];
    if (path === undefined) continue;
    const layer = layers[from];
    if (layer?.except?.test(path) === true) violations.push({ line: at + 1, why: `${from} may not import ${path}` });
    if (!path.startsWith(".")) continue;
    const to = layerOf(posix.join(posix.dirname(file), path));
    if (to === from) continue;
    const allowed = [...(layer?.code ?? []), ...(typeOnly ? (layer?.types ?? []) : [])].some((name) => isIn(to, name));
    if (!allowed)
      violations.push({ line: at + 1, why: `${from} may not import ${typeOnly ? "types" : "code"} of ${to}` });
  }
  return violations;
}

/** `src/actors/raft/state.ts` is in `actors/raft`, `src/raft/log/log.ts` in `raft`, `workers/log.ts` in `workers`. */
function layerOf(file: string): string {
  const path = file.replace(/^src\//, "").replace(/\.js$/, ".ts");
  return Object.keys(layers).findLast((name) => isIn(path, name)) ?? posix.dirname(path).replace(/\/.*/, "");
}

function isIn(path: string, folder: string): boolean {
  return `${path}/`.startsWith(`${folder}/`);
}
