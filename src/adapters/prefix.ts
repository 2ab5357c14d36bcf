/**
 * @module
 * Validates the arguments that all adapters take: a client and a key prefix.
 */

import { bytesOf } from "../base/bytes.ts";
import { formatValue } from "../base/errors/format-value.ts";
import { isObject } from "../base/json/object.ts";
import { checkOptions } from "../client/check/options.ts";
import { checkBytes } from "../client/check/value.ts";
import { badRequest, runCallSync } from "../client/support/call-error.ts";

/**
 * The options of every adapter. A store's `clear` and `resetAll` delete only its own keys, one by one.
 */
export interface AdapterOptions {
  /** The adapter keeps all its keys below this prefix: 1 to 1024 bytes. */
  readonly prefix?: string | undefined;
}

/** A quarter of the longest key, which leaves space for a namespace and a name. */
const prefixBytesMax = 1024;

/**
 * Returns the prefix of the options, or the default. `others` names the adapter's further options. Throws
 * `BAD_REQUEST`, with the adapter's name.
 */
export function adapterPrefixOf(
  client: unknown,
  options: AdapterOptions | undefined,
  defaults: {
    readonly adapter: string;
    readonly prefix: string;
    /** How errors name the client. Default: "the first argument". */
    readonly clientName?: string;
    readonly others?: readonly string[];
    /** Options of the store that the adapter replaces. They are accepted, and have no effect. */
    readonly harmless?: readonly string[];
    /** Hints for further options of that store, by their names in lower case. */
    readonly rejected?: Readonly<Record<string, string>>;
  },
): string {
  return runCallSync(defaults.adapter, undefined, () => {
    checkClient(client, defaults.clientName);
    if (typeof options === "number") throw badRequest("the options are a number, and have to be an object");
    checkOptions("the adapter", options, {
      known: ["prefix", ...(defaults.others ?? [])],
      harmless: defaults.harmless ?? [],
      rejected: { keyprefix: "use prefix", ...defaults.rejected },
    });
    const { prefix = defaults.prefix } = options ?? {};
    checkPrefix("prefix", prefix);
    return prefix;
  });
}

export function checkClient(client: unknown, clientName = "the first argument"): void {
  if (!isObject(client) || !("txn" in client))
    throw badRequest(`${clientName} has to be a Balsa client, such as the \`client\` of \`await auto(…)\``);
}

/** `what` names the option in the error. */
export function checkPrefix(what: string, prefix: unknown): void {
  // An empty prefix would make `clear` delete the keys of the whole program.
  if (typeof prefix !== "string" || prefix === "" || bytesOf(prefix).length > prefixBytesMax)
    throw badRequest(`${what} is ${formatValue(prefix)}, and has to be a string of 1 to ${prefixBytesMax} bytes`);
  checkBytes(what, prefix);
}
