/**
 * @module
 * Turns what a program passes to `auto` into complete options: as given, from variables, or for running alone.
 */

import { isObject } from "../../../client/call/response.ts";
import type { Variables } from "../../options/variables.ts";
import { type CheckedOptions, checkAutoOptions } from "../check-options.ts";
import type { AutoOptions, AutoSetup } from "../options.ts";
import { makeProjectDirectory } from "./project-directory.ts";
import { requireMayRunAlone } from "./replicas.ts";
import { withVariables } from "./variables.ts";

/** Throws a StartError that names the option or the variable. Creates `.balsa` in `cwd` only for valid options. */
export async function completeSetup(given: AutoSetup, env: Variables, cwd = "."): Promise<CheckedOptions> {
  const setup = isObject(given) && given.peers === undefined ? await withVariables(given, env) : given;
  if (!isObject(setup) || setup.peers !== undefined) return checkAutoOptions(setup as AutoOptions);
  requireMayRunAlone(setup, env);
  const { expect = 1 } = setup;
  // The list is known only once the process with the directory's lock has chosen its ports.
  const checked = checkAutoOptions({ ...setup, expect, peers: () => [] } as AutoOptions);
  const data = checked.node.data ?? (await makeProjectDirectory(cwd, checked.cluster.name));
  return { ...checked, node: { ...checked.node, data }, isAlone: true };
}
