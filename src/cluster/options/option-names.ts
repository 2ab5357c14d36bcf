/**
 * @module
 * Unknown options of `startNode` and `startCluster`. One is rejected if ignoring it could lose or expose data. Others
 * cause one warning.
 *
 * Also how error messages name an option or its flag.
 */

import { StartError } from "../../base/errors/balsa-error.ts";
import { lettersOf, nearest } from "../../base/errors/nearest.ts";
import type { NodeOptions } from "./options.ts";

/** The options whose misspelling is an error, each with the reason. */
const criticalOptions: Readonly<Record<string, string>> = {
  data: "Without it, the store is in a temporary directory that is removed when the node closes",
  begin: "Without it, the node begins a cluster of its own",
  peers: "Without it, a second cluster may begin beside the one of these nodes",
  secret: "Without it, the node requires neither TLS nor authentication",
  tls: "Without it, what clients send can be read in transit",
  peerTls: "Without it, nodes accept any peer",
  etcdClientCa: "Without it, the port for etcd's clients requires no certificate",
  allowedHosts: "It limits who may connect",
  corsOrigins: "It limits who may connect",
} satisfies Partial<Record<keyof NodeOptions, string>>;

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

const warned = new Set<string>();

/** `caller` is the function that received `options`. `known` lists the names that it accepts. */
export function checkNames(caller: string, options: object, known: readonly string[]): void {
  for (const [name, value] of Object.entries(options)) {
    if (value === undefined || known.includes(name)) continue;
    if (authLikeNames.has(lettersOf(name))) {
      throw new StartError(
        `${caller} does not take ${name}, which would protect nothing. Tokens are made in the cluster (balsa token ` +
          'create), and tokens: "required" asks clients for them',
      );
    }
    const suggestion = suggestOption(name, known);
    const risk =
      suggestion === undefined || Object.hasOwn(options, suggestion) ? undefined : criticalOptions[suggestion];
    if (risk !== undefined)
      throw new StartError(`${caller} does not take ${name}. Did you mean ${suggestion}? ${risk}`);
    warnOnce(
      `${caller} does not take ${name}. ${suggestion === undefined ? `It takes ${known.join(", ")}` : `Did you mean ${suggestion}?`}`,
    );
  }
}

/** Returns the known option with this name or alias, or the closest match. */
export function suggestOption(name: string, known: readonly string[]): string | undefined {
  if (known.includes(name)) return name;
  const other = aliases[lettersOf(name)];
  return other !== undefined && known.includes(other) ? other : nearest(name, known);
}

/** Only warns, because existing programs pass such options and must keep working. */
export function warnOnce(text: string): void {
  if (warned.has(text)) return;
  warned.add(text);
  process.emitWarning(text, "BalsaWarning");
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
