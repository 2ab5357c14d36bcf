/**
 * @module
 * Validates the options of the client's constructor.
 */

import { messageOf } from "../../base/errors/caught.ts";
import { classOf, formatValue, isBytes } from "../../base/errors/format-value.ts";
import { type ClusterSecret, containsClusterSecret, parseSecrets } from "../../base/tls/cluster-secret.ts";
import { OptionError } from "../support/call-error.ts";
import { checkOptions, namesOf } from "./options.ts";

const example = '["http://127.0.0.1:8091"]';

/**
 * Each option is the path of a PEM file, or its content.
 *
 * Files are read again when a connection fails.
 */
export interface TlsOptions {
  /** The CAs that may have signed the nodes' certificates. Default: those that Node.js trusts. */
  readonly ca?: string | Uint8Array | undefined;
  /** Identifies this client to nodes that ask for a certificate. */
  readonly cert?: string | Uint8Array | undefined;
  /** The private key of `cert`. */
  readonly key?: string | Uint8Array | undefined;
}

export interface ClientOptions {
  /**
   * URLs of nodes, as `http://127.0.0.1:8091`. The default scheme is `http://`, or `https://` with `tls` or with a
   * `token` for another machine. A path is a prefix for all requests, as behind a proxy. `user:password@` is sent as
   * Basic authentication, unless there is a `token`. A query is ignored.
   */
  readonly endpoints: readonly string[];
  /**
   * Keeps the endpoints equal to the members' addresses, so that the client outlives every node that it started with.
   * `endpoints` are then tried again only when no known member responds. Default false.
   *
   * It refreshes `client.endpoints` every 2 s and when an endpoint fails.
   *
   * If no member responds, the client tries its original `endpoints` again, so use a name that stays valid if all
   * members are replaced at once. Another cluster at that name counts as a replacement. The client of `auto` moves only
   * to a recovery of its own cluster.
   *
   * The endpoint that sent the list of members stays in use, so a load balancer works.
   *
   * The token goes to the members too, whose certificates must cover their advertised addresses. A token for `http://`
   * on loopback never leaves loopback.
   */
  readonly followMembers?: boolean | undefined;
  /** The trusted CAs and the client certificate for `https://`. Node.js only: elsewhere the platform decides. */
  readonly tls?: TlsOptions | undefined;
  /**
   * The cluster's secret (`balsa secret`), or a list during a rotation. It replaces `tls`, implies `https://`, and makes this
   * client an admin unless it has a `token`. It is never sent. Node.js only.
   */
  readonly secret?: ClusterSecret | undefined;
  /**
   * Authenticates this client (`balsa token create`). Sent only to the endpoints.
   *
   * It appears in no URL, error or log. Outside loopback, it or a password makes `https://` the default.
   * `UNAUTHENTICATED` also ends watches, locks and held leases.
   */
  readonly token?: string | undefined;
  /**
   * The time limit for a whole call, retries included: 1 to 60 000. Default 5 000.
   *
   * An invalid one, like any invalid value of these options, is a `RangeError` with the `code` `BAD_REQUEST`.
   *
   * A silent connection, as to a host that has lost power, looks like a slow node. With several endpoints, an attempt
   * that can be retried gets half of the remaining time, but at least 1 s. Any other attempt gets all of it, so its
   * call fails with `TIMEOUT`. The client waits 0.5 s more for the node's own error, and then closes its idle
   * connections to that endpoint.
   *
   * Keep-alives do not wait that long. A held lease is renewed every quarter of its `ttl`, and at least once a minute.
   * While a keep-alive has no response, the client sends copies on other connections, to each endpoint in turn, every
   * 50 ms to 1 s. So on Node.js, a silent connection costs no lock, even with one endpoint.
   *
   * A blocked thread causes no `TIMEOUT` for a response that has arrived: a timeout that fires late is extended by its
   * delay, up to its own length.
   */
  readonly timeoutMs?: number;
  /**
   * Makes reads monotonic: on any node and at any level, none is older than what this client has seen. Starts over when
   * another cluster takes over the endpoints. Default false.
   */
  readonly session?: boolean;
  /**
   * Gives every write a request id, so that it can be retried when its outcome is unknown. Default true. The id is an
   * idempotency key at first, and a number in a write session once the cluster has opened one for this client.
   *
   * A write's own `idempotencyKey` also works after a restore.
   */
  readonly repeatWrites?: boolean;
  /** The maximum number of passes over all endpoints for one call. No limit by default. */
  readonly roundsMax?: number;
}

const known = namesOf<ClientOptions>({
  ...{ endpoints: true, tls: true, token: true, timeoutMs: true, session: true, repeatWrites: true, roundsMax: true },
  secret: true,
  followMembers: true,
});
const knownTlsOptions = namesOf<TlsOptions>({ ca: true, cert: true, key: true });

/** Throws an OptionError. */
export function checkClientOptions(options: unknown): asserts options is ClientOptions {
  if (classOf(options) !== "Object")
    throw new OptionError(
      `a client is made with an object such as { endpoints: ${example} }, not with ${formatValue(options)}`,
    );
  const { endpoints, tls, secret, token, roundsMax, followMembers, session, repeatWrites } =
    options as Partial<ClientOptions>;
  checkOptions("a client", options, { known, rejected: { keyprefix: "put the prefix into each key" } });
  if (!Array.isArray(endpoints))
    throw new OptionError(`endpoints is ${formatValue(endpoints)}, and has to be an array such as ${example}`);
  if (roundsMax !== undefined && !(roundsMax >= 1))
    throw new OptionError(`roundsMax is 1 at least, not ${formatValue(roundsMax)}`);
  for (const [name, value] of Object.entries({ followMembers, session, repeatWrites }))
    if (value !== undefined && typeof value !== "boolean")
      throw new OptionError(`${name} is ${formatValue(value)}, and has to be true or false`);
  if (tls !== undefined) checkTls(tls);
  if (token !== undefined) checkToken(token);
  if (secret !== undefined) checkSecret(secret, tls);
}

function checkSecret(secret: unknown, tls: unknown): void {
  if (tls !== undefined) throw new OptionError("tls cannot be used with secret, which provides the certificates");
  try {
    parseSecrets(secret);
  } catch (cause) {
    throw new OptionError(messageOf(cause));
  }
}

function checkTls(tls: unknown): void {
  checkOptions("tls", tls, { known: knownTlsOptions });
  const { ca, cert, key } = tls as TlsOptions;
  for (const [name, value] of Object.entries({ ca, cert, key })) {
    if (value !== undefined && !isBytes(value) && (typeof value !== "string" || value === ""))
      throw new OptionError(`tls.${name} has to be the path of a PEM file, or what it holds`);
  }
  if ((cert === undefined) !== (key === undefined))
    throw new OptionError("tls.cert and tls.key go together: the certificate of this client and its key");
}

/** The error omits the value, which may be a secret even if it is invalid. */
function checkToken(token: unknown): void {
  if (typeof token === "string" && containsClusterSecret(token))
    throw new OptionError("token holds the cluster's secret, which must never be sent: pass it as secret");
  if (typeof token === "string" && /^\s*[\x21-\x7e]+\s*$/.test(token)) return;
  throw new OptionError("token has to be a text without spaces, as balsa token create prints it");
}
