/**
 * @module
 * Rejects an unknown option, unless its value is undefined.
 */

import { nearest } from "./errors/nearest.ts";

export interface OptionNames {
  readonly known: readonly string[];
  /** Names that are accepted but never suggested: they change no result, or the caller handles them as aliases. */
  readonly harmless?: readonly string[];
  /** Other stores' names for options, in lower case, each with a hint at the name used here. */
  readonly rejected?: Readonly<Record<string, string>>;
  /** Fields of a result that was spread into the options. They are ignored if the option `beside` is given. */
  readonly spread?: { readonly fields: readonly string[]; readonly beside: string };
  /** The text after "… does not take NAME", in place of the usual hint. */
  readonly explain?: (name: string, known: readonly string[]) => string;
}

/** `owner` names what received the options: a call, or an option with fields. `fail` makes the caller's class of error. */
export function checkNames(owner: string, options: object, names: OptionNames, fail: (message: string) => Error): void {
  const { known, spread } = names;
  const ignored = spread !== undefined && Reflect.get(options, spread.beside) !== undefined ? spread.fields : [];
  for (const [name, value] of Object.entries(options)) {
    if (value === undefined || known.includes(name) || ignored.includes(name)) continue;
    if (names.harmless?.includes(name)) continue;
    throw fail(`${owner} does not take ${name}${names.explain?.(name, known) ?? `; ${hintFor(name, names)}`}`);
  }
}

function hintFor(name: string, { known, rejected = {} }: OptionNames): string {
  const instead = Object.entries(rejected).find(([other]) => other === name.toLowerCase())?.[1];
  if (instead !== undefined) return instead;
  const suggestion = nearest(name, known);
  return suggestion === undefined ? `it takes ${known.join(", ")}` : `did you mean ${suggestion}?`;
}
