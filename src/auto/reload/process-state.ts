/**
 * @module
 * State that outlasts reloads. It is global, because a framework may evaluate this package several times.
 */

/** The process's map with this name. Give it a new name when the type of its values changes. */
export function processMap<Value>(name: string): Map<string, Value> {
  const global = globalThis as Record<symbol, Map<string, Value> | undefined>;
  return (global[Symbol.for(`balsa.${name}`)] ??= new Map());
}
