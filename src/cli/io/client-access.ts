/**
 * @module
 * Reads a client command's TLS credentials and token from files and variables.
 */

import { StartError } from "../../base/errors/balsa-error.ts";
import { messageOf } from "../../base/errors/caught.ts";
import { fileErrorReason, pathForMessage } from "../../base/errors/secret.ts";
import { containsClusterSecret } from "../../base/tls/cluster-secret.ts";
import { isToken, tokenTextIn } from "../../base/tls/token-file.ts";
import type { TlsOptions } from "../../client/check/client-options.ts";
import { variableValue } from "../../cluster/options/variables.ts";
import { isStream, readSmallFile } from "../args/file-name.ts";
import { type Flags, type Settings, UsageError } from "../args/resolve.ts";
import { pemSourceOf } from "../args/tls-flags.ts";
import { tokenVariable } from "../args/variables.ts";

/** Undefined when none of the settings is given. Throws a UsageError for files that cannot be used. */
export async function tlsOf(settings: Settings): Promise<TlsOptions | undefined> {
  const ca = settings.text("tls-ca");
  const cert = settings.text("tls-cert");
  const key = settings.text("tls-key");
  if (cert === undefined && key !== undefined)
    throw new UsageError("--tls-key needs --tls-cert: the certificate of the key");
  if (ca === undefined && cert === undefined) return undefined;
  const trusted = ca === undefined ? {} : { ca: await readCaCertificates(ca) };
  if (cert === undefined) return trusted;
  const files = { cert: pemSourceOf(cert, "--tls-cert"), key: pemSourceOf(key ?? cert, "--tls-key") };
  const { inspectCredentials } = await import("../../base/tls/credentials.ts");
  try {
    const { credentials, fault } = await inspectCredentials(files, ["client"]);
    // Only a warning: nodes serve a client without a valid certificate, too.
    if (fault !== undefined) process.stderr.write(`balsa: ${fault}\n`);
    return { ...trusted, ...credentials };
  } catch (cause) {
    throw cause instanceof StartError ? new UsageError(cause.message) : cause;
  }
}

async function readCaCertificates(path: string): Promise<string> {
  const { readPem } = await import("../../base/tls/pem.ts");
  const { certificates } = readFrom("--tls-ca", path, readPem);
  if (certificates.length === 0) throw new UsageError(`--tls-ca: ${path} holds no certificate`);
  return certificates.map(String).join("");
}

/** Precedence: `--token-file`, then `BALSA_TOKEN`, then the file that a variable or the config file names. */
export function tokenOf(flags: Flags, settings: Settings): { readonly token?: string; readonly path?: string } {
  const fromEnvironment = variableValue(process.env[tokenVariable], "string") ?? "";
  if (flags["tokenFile"] === undefined && fromEnvironment !== "")
    return { token: requireToken(fromEnvironment, tokenVariable) };
  const path = settings.text("token-file");
  if (path === undefined) return {};
  const token = requireToken(readFrom("--token-file", path, tokenTextIn), `--token-file: ${path}`);
  // A stream cannot be read again.
  return isStream(path) ? { token } : { token, path };
}

/** Errors never include the text, which may contain a secret. */
function requireToken(text: string, where: string): string {
  if (text === "") throw new UsageError(`${where} is empty`);
  if (containsClusterSecret(text))
    throw new UsageError(
      `${where} holds the cluster's secret, which must never be sent: use --secret-file or BALSA_SECRET`,
    );
  if (isToken(text)) return text;
  throw new UsageError(`${where} holds more than a token: only what balsa token create prints belongs there`);
}

function readFrom<T>(flag: string, path: string, read: (bytes: Buffer) => T): T {
  try {
    return read(readSmallFile(path, flag));
  } catch (cause) {
    const reason = fileErrorReason(cause);
    if (reason === undefined) throw new UsageError(`${flag}: ${path}: ${messageOf(cause)}`);
    throw new UsageError(`${flag}: ${pathForMessage(path)}: ${reason}`);
  }
}
