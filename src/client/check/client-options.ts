/**
 * @module
 * What a client is made with.
 */

import { isBytes, OptionError, shown } from "../support/refusal.ts";
import { checkOptions, namesOf } from "./options.ts";

const example = '["http://127.0.0.1:8091"]';

/** Each is the path of a PEM file, or what such a file holds. */
export interface TlsOptions {
  /** The authorities that may have signed the nodes' certificates. Default: those that Node.js trusts. */
  readonly ca?: string | Uint8Array | undefined;
  /** Identifies this client to nodes that ask for a certificate. */
  readonly cert?: string | Uint8Array | undefined;
  /** Of `cert`. */
  readonly key?: string | Uint8Array | undefined;
}

export interface ClientOptions {
  /**
   * URLs of nodes, as `http://127.0.0.1:8091`; without a scheme, `http://` is meant. With `tls`, and with a
   * `token` for other machines, it is `https://`. A path is a prefix for all requests, as behind a proxy.
   * `user:password@` is sent as Basic authentication.
   */
  readonly endpoints: readonly string[];
  /** How nodes with `https://` are known, and this client to them. Node.js only: elsewhere the platform decides. */
  readonly tls?: TlsOptions | undefined;
  /** Says who this client is, where nodes want to know (`balsa token create`). Sent to the endpoints and nowhere else. */
  readonly token?: string | undefined;
  /** Of a whole call, over however many nodes: 1 to 60 000. Default 5 000. */
  readonly timeoutMs?: number;
  /**
   * Reads never go back in time: each is answered no older than what this client has seen, by whatever node and at
   * whatever level. Starts over when another cluster takes the endpoints. Default false.
   */
  readonly session?: boolean;
  /**
   * Every write gets a name of its own, so that it is sent again when nobody knows what became of it. Default true. The
   * name is an idempotency key at first, and a number in a session once the cluster has opened one for this client.
   */
  readonly repeatWrites?: boolean;
  /** How often a call goes through all endpoints within its time. No bound by default. */
  readonly roundsMax?: number;
}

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
