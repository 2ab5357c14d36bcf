/**
 * @module
 * What a client is made with.
 */

import type { ClientOptions } from "../store-client.ts";
import { OptionError } from "../support/option-error.ts";
import { isBytes, shown } from "../support/refusal.ts";
import type { TlsOptions } from "../support/tls-options.ts";
import { checkOptions, namesOf } from "./options.ts";

const example = '["http://127.0.0.1:8091"]';
const known = namesOf<ClientOptions>({
  ...{ endpoints: true, tls: true, token: true, timeoutMs: true, session: true, repeatWrites: true, roundsMax: true },
});
const knownOfTls = namesOf<TlsOptions>({ ca: true, cert: true, key: true });

/** Throws an OptionError. */
export function checkClientOptions(options: unknown): asserts options is ClientOptions {
  if (Object.prototype.toString.call(options) !== "[object Object]")
    throw new OptionError(
      `a client is made with an object such as { endpoints: ${example} }, not with ${shown(options)}`,
    );
  const { endpoints, tls, token, roundsMax } = options as Partial<ClientOptions>;
  checkOptions("a client", options, { known });
  if (!Array.isArray(endpoints))
    throw new OptionError(`endpoints is ${shown(endpoints)}, and has to be an array such as ${example}`);
  if (roundsMax !== undefined && !(roundsMax >= 1))
    throw new OptionError(`roundsMax is 1 at least, not ${shown(roundsMax)}`);
  if (tls !== undefined) checkTls(tls);
  if (token !== undefined) checkToken(token);
}

function checkTls(tls: unknown): void {
  checkOptions("tls", tls, { known: knownOfTls });
  const { ca, cert, key } = tls as TlsOptions;
  for (const [name, value] of Object.entries({ ca, cert, key })) {
    if (value !== undefined && !isBytes(value) && (typeof value !== "string" || value === ""))
      throw new OptionError(`tls.${name} has to be the path of a PEM file, or what it holds`);
  }
  if ((cert === undefined) !== (key === undefined))
    throw new OptionError("tls.cert and tls.key go together: the certificate of this client and its key");
}

/** Does not show what was given: it may be a secret all the same. */
function checkToken(token: unknown): void {
  if (typeof token === "string" && /^\s*[\x21-\x7e]+\s*$/.test(token)) return;
  throw new OptionError("token has to be a text without spaces, as balsa token create prints it");
}
