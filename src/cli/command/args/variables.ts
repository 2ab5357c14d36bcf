/**
 * @module
 * Variables of the environment that nobody reads, since their name is misspelt.
 */

import { nearest } from "../../../base/errors/nearest.ts";
import { variableOf } from "./setting.ts";
import { everySetting } from "./settings.ts";

/** Holds the token itself. No flag does: every user of a machine sees what its programs were started with. */
export const tokenVariable = "BALSA_TOKEN";

export const knownVariables: readonly string[] = ["BALSA_CONFIG", tokenVariable, ...everySetting.map(variableOf)];

/**
 * A sentence for each. Only names that are near to a real one: Kubernetes gives every container variables such as
 * BALSA_SERVICE_HOST when a service is called balsa.
 */
export function misspeltVariables(names: readonly string[]): readonly string[] {
  return names.flatMap((name) => {
    if (!name.startsWith("BALSA_") || knownVariables.includes(name)) return [];
    const meant = nearest(
      name.slice("BALSA_".length),
      knownVariables.map((each) => each.slice("BALSA_".length)),
    );
    return meant === undefined ? [] : [`the variable ${name} means nothing; did you mean BALSA_${meant}?`];
  });
}
