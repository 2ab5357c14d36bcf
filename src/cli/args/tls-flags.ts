/**
 * @module
 * Validates the TLS flags of `balsa serve` against each other, and converts them to options.
 */

import { messageOf } from "../../base/errors/caught.ts";
import { tlsModes } from "../../base/tls/mode.ts";
import { type PemSource, pathOf } from "../../base/tls/source.ts";
import type { NodeOptions, NodeTlsOptions } from "../../cluster/options/options.ts";
import { isStream, readSmallFile } from "./file-name.ts";
import { type Settings, UsageError } from "./resolve.ts";

/** The prefix of a port's settings: `tls` for clients, `peer-tls` for other nodes. */
type Port = "tls" | "peer-tls";

/** Throws a UsageError that names a missing flag. Calls `warn` for a flag that has no effect. */
export function tlsOptionsOf(
  settings: Settings,
  warn: (message: string) => void,
): Pick<NodeOptions, "tls" | "peerTls"> {
  const tls = optionsOf(settings, "tls");
  // Only a warning: client commands share this setting, and the environment or a config file may set it for them.
  if (tls === undefined && settings.text("tls-ca") !== undefined)
    warn("--tls-ca changes nothing: without --tls-cert, this node has no TLS for clients");
  const peerTls = optionsOf(settings, "peer-tls");
  const forClients = tls === undefined ? {} : { tls };
  if (peerTls === undefined) return forClients;
  const { ca, ...own } = peerTls;
  if (ca !== undefined) return { ...forClients, peerTls: { ...own, ca } };
  throw new UsageError(
    "--peer-tls-cert needs --peer-tls-ca: nodes authenticate each other with certificates of one CA",
  );
}

function optionsOf(settings: Settings, port: Port): NodeTlsOptions | undefined {
  const mode = tlsModes.find((known) => known === settings.text(port));
  const [cert, key, ca] = [`${port}-cert`, `${port}-key`, `${port}-ca`].map((name) => fileOf(settings, name));
  if (cert !== undefined && key !== undefined) {
    return { cert, key, ...(ca === undefined ? {} : { ca }), ...(mode === undefined ? {} : { mode }) };
  }
  const given = [
    cert && `${port}-cert`,
    key && `${port}-key`,
    port === "peer-tls" && ca && `${port}-ca`,
    mode !== "off" && mode && `${port} ${mode}`,
  ];
  const [first] = given.filter((flag) => typeof flag === "string");
  if (first === undefined) return undefined;
  const missing = [`${port}-cert`, `${port}-key`].filter((flag) => flag !== first);
  throw new UsageError(`--${first} needs --${missing.join(" and --")}`);
}

/** Rejects inline PEM content, because a key in a variable shows up in any listing of the environment. */
export function fileOf(settings: Settings, name: string): PemSource | undefined {
  const text = settings.text(name);
  if (text === undefined) return undefined;
  if (pathOf(text) !== undefined) return pemSourceOf(text, `--${name}`);
  throw new UsageError(`--${name} takes the path of a file, and was given what such a file holds`);
}

/** A file stays a path, so that it is read again when it is replaced. A stream becomes its content. */
export function pemSourceOf(path: string, flag: string): PemSource {
  if (!isStream(path)) return path;
  try {
    return readSmallFile(path, flag);
  } catch (cause) {
    throw new UsageError(`${flag}: ${path}: ${messageOf(cause)}`);
  }
}
