/**
 * @module
 * Who may use an app's node on loopback, which every user of the machine can reach, and every URL that the app fetches.
 */

import { isIP } from "node:net";
import { parseAddress } from "../../base/address/address.ts";
import { StartError } from "../../base/errors/balsa-error.ts";
import { etcdListenOf } from "../../cluster/options/addresses.ts";
import type { Variables } from "../../cluster/options/variables.ts";
import type { CheckedOptions } from "../check-options.ts";
import { signOfProduction } from "./replicas.ts";

/** Adds `access` for a single app. Throws a StartError for peers that would be open in production without a choice. */
export function withAccess(checked: CheckedOptions, env: Variables): CheckedOptions {
  const { secret, tls, tokens, insecure } = checked.node;
  if (secret !== undefined || insecure === true) return checked;
  if (checked.isAlone === true || listsOnlyItself(checked)) {
    if (tls !== undefined || (tokens ?? "off") !== "off") return checked;
    const isOpened = tokens === "off" || etcdListenOf(checked.node) !== undefined;
    return { ...checked, access: isOpened ? "opened" : "private" };
  }
  const production = signOfProduction(env);
  if (production === undefined || tokens !== undefined) return checked;
  throw new StartError(
    `auto has peers, and needs a secret because ${production}: set BALSA_SECRET (balsa secret prints one). On loopback, ` +
      'BALSA_TOKENS=off or tokens: "off" also works, and lets every local user and process read and change everything',
  );
}

/** Without an address of its own, an instance takes the listed one. A name on loopback may stand for any address there. */
function listsOnlyItself({ peers, node }: CheckedOptions): boolean {
  if (peers.kind !== "list" || peers.addresses.length !== 1) return false;
  const listed = parseAddress(peers.addresses[0] ?? "");
  const own = parseAddress(node.advertiseHttp ?? node.http ?? "");
  if (own === null || listed === null) return true;
  return own.port === listed.port && (own.host === listed.host || isIP(own.host) === 0 || isIP(listed.host) === 0);
}
