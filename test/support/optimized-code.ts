/**
 * @module
 * Whether optimized code outlives a full collection, as V8 itself says in a process of its own.
 */

import { execFileSync } from "node:child_process";

/** Without the last flag V8 keeps unused shapes for two collections; it does not when a thread rests. */
const flags = ["--allow-natives-syntax", "--expose-gc", "--retain-maps-for-n-gc=0"];

/**
 * Runs `setUp`. Then it optimizes a function for what each of `makers` makes, and collects. Gives the names of the makers
 * whose function is still optimized. All code is JavaScript, in which `await load(path)` imports a module of `src`.
 */
export function keptOptimized(setUp: string, makers: Readonly<Record<string, string>>): string[] {
  const probes = Object.entries(makers).map(
    ([name, maker]) => `${JSON.stringify(name)}: optimized((made) => made.absent, () => ${maker})`,
  );
  const program = `
    const load = (path) => import(new URL(path, ${JSON.stringify(new URL("../../src/", import.meta.url).href)}));
    const turn = () => new Promise((resolve) => setImmediate(resolve));
    function optimized(probe, make) {
      %PrepareFunctionForOptimization(probe);
      for (let count = 0; count < 20; count++) probe(make());
      %OptimizeFunctionOnNextCall(probe);
      probe(make());
      if (!%ActiveTierIsTurbofan(probe)) throw new Error("not optimized: " + make);
      return probe;
    }
    ${setUp}
    const probes = { ${probes.join(",\n")} };
    // Immediates run in order: after the first of these, those that the makers have set are done.
    await turn();
    await turn();
    gc();
    console.log(JSON.stringify(Object.keys(probes).filter((name) => %ActiveTierIsTurbofan(probes[name]))));
  `;
  return JSON.parse(
    execFileSync(process.execPath, [...flags, "--input-type=module", "-e", program], { encoding: "utf8" }),
  );
}
