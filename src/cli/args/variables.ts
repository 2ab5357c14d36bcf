/**
 * @module
 * The environment variables that the CLI reads.
 */

import { nearest } from "../../base/errors/nearest.ts";
import { variableOf } from "./setting.ts";
import { everySetting } from "./settings.ts";

/** Holds the token itself. There is no such flag, because every user of a machine can see command lines. */
export const tokenVariable = "BALSA_TOKEN";

export const secretVariable = "BALSA_SECRET";

export const knownVariables: readonly string[] = [
  "BALSA_CONFIG",
  "BALSA_PRELOADS",
  "BALSA_WORKFLOW_NAME",
  tokenVariable,
  secretVariable,
  ...everySetting.map(variableOf),
];

/**
 * Returns one warning per name that is close to a known one. Other names are ignored: Kubernetes sets variables such as
 * BALSA_SERVICE_HOST in every container if a service is called balsa.
 */
export function misspeltVariables(names: readonly string[]): readonly string[] {
  return names.flatMap((name) => {
    if (!name.startsWith("BALSA_") || knownVariables.includes(name)) return [];
    const suggestion = nearest(
      name.slice("BALSA_".length),
      knownVariables.map((each) => each.slice("BALSA_".length)),
    );
    return suggestion === undefined ? [] : [`the variable ${name} means nothing; did you mean BALSA_${suggestion}?`];
  });
}
