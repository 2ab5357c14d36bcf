/**
 * @module
 * Rejects unknown options of `startNode`, `startCluster` and `auto`. Also how error messages name an option or its flag.
 */

import { StartError } from "../../base/errors/balsa-error.ts";
import { lettersOf, nearest } from "../../base/errors/nearest.ts";
import { checkNames } from "../../base/option-names.ts";
import { startError } from "./expectation.ts";
import type { NodeOptions } from "./options.ts";

/** Option names in other stores and frameworks, in lower case, and their equivalents here. */
const aliases: Readonly<Record<string, keyof NodeOptions>> = {
  databasepath: "data",
  datadir: "data",
  datadirectory: "data",
  datapath: "data",
  dbpath: "data",
  dir: "data",
  directory: "data",
  folder: "data",
  location: "data",
  path: "data",
  storage: "data",
  bootstrap: "begin",
  join: "begin",
  seed: "begin",
  seeds: "peers",
  members: "peers",
  secrets: "secret",
  secretfile: "secret",
  clustersecret: "secret",
  sharedsecret: "secret",
  ca: "tls",
  cert: "tls",
  certificate: "tls",
  https: "tls",
  ssl: "tls",
  clientca: "etcdClientCa",
  clientcertauth: "etcdClientCa",
  trustedcafile: "etcdClientCa",
  hosts: "allowedHosts",
  cors: "corsOrigins",
  origins: "corsOrigins",
  cache: "caches",
  allowedorigins: "corsOrigins",
  address: "http",
  host: "http",
  listen: "http",
  port: "http",
  name: "id",
  logger: "log",
};

/** Names that suggest authentication. */
const authLikeNames: ReadonlySet<string> = new Set([
  "auth",
  "credentials",
  "password",
  "token",
  "tokens",
  "user",
  "username",
]);

/** `owner` names what received `options`: a function, or an option with fields. `known` lists the names that it takes. */
export function requireKnown(owner: string, options: object, known: readonly string[]): void {
  checkNames(owner, options, { known, explain }, startError);
}

function explain(name: string, known: readonly string[]): string {
  if (authLikeNames.has(lettersOf(name)) && known.includes("secret"))
    return ', which would protect nothing. Tokens are made in the cluster (balsa token create), and tokens: "required" asks clients for them';
  const suggestion = suggestOption(name, known);
  return suggestion === undefined ? `. It takes ${known.join(", ")}` : `. Did you mean ${suggestion}?`;
}

/**
 * Options are copied by spreading, which would drop an inherited one, such as the getter `data` of a class. A `signal`
 * may be inherited, as that of an `AbortController` is.
 */
export function requireOwn(owner: string, options: object, known: readonly string[]): void {
  const own = Object.keys(options);
  const name = known.find(
    (each) => each !== "signal" && !own.includes(each) && Reflect.get(options, each) !== undefined,
  );
  if (name !== undefined)
    throw new StartError(`${owner} cannot use ${name}, which its options only inherit. Copy it to a plain object`);
}

/** Returns the known option with this name or alias, or the closest match. */
export function suggestOption(name: string, known: readonly string[]): string | undefined {
  if (known.includes(name)) return name;
  const other = aliases[lettersOf(name)];
  return other !== undefined && known.includes(other) ? other : nearest(name, known);
}

/** How an error message names an option: a program sets options, an operator passes flags. */
export interface OptionSyntax {
  readonly bootstrap: string;
  readonly join: (url: string) => string;
}

export const programSyntax: OptionSyntax = {
  bootstrap: 'begin: { kind: "bootstrap" }',
  join: (url) => `begin: { kind: "join", url: "${url}", learner: false }`,
};

export const flagSyntax: OptionSyntax = {
  bootstrap: "--bootstrap",
  join: (url) => `--join ${url}`,
};
