/**
 * @module
 * Reads the cluster's secret from `--secret-file` or `BALSA_SECRET`.
 */

import { messageOf } from "../../base/errors/caught.ts";
import { fileErrorReason, pathForMessage } from "../../base/errors/secret.ts";
import { containsClusterSecret, parseSecrets } from "../../base/tls/cluster-secret.ts";
import { tokenTextIn } from "../../base/tls/token-file.ts";
import { variableValue } from "../../cluster/options/variables.ts";
import { readSmallFile } from "./file-name.ts";
import { asUsage, type Flags, type Settings, UsageError } from "./resolve.ts";
import { secretVariable } from "./variables.ts";

/**
 * Precedence: `--secret-file`, then `BALSA_SECRET`, then the file that a variable or the config file names. Undefined
 * if none is given. Throws a UsageError that never includes the secret.
 */
export function secretOf(flags: Flags, settings: Settings): readonly string[] | undefined {
  const fromEnvironment = variableValue(process.env[secretVariable], "list");
  if (flags["secretFile"] === undefined && fromEnvironment !== undefined)
    return asUsage(() => parseSecrets(fromEnvironment, secretVariable));
  const path = settings.text("secret-file");
  if (path === undefined) return undefined;
  const name = `--secret-file: ${pathForMessage(path)}`;
  return asUsage(() => parseSecrets(readText(path, name), name));
}

function readText(path: string, name: string): string {
  try {
    return tokenTextIn(readSmallFile(path, "--secret-file"));
  } catch (cause) {
    const reason = fileErrorReason(cause);
    if (reason !== undefined && containsClusterSecret(path) && pathForMessage(path) !== path)
      throw new UsageError(
        `--secret-file takes the path of a file; the variable ${secretVariable} holds a secret itself`,
      );
    throw new UsageError(`${name}: ${reason ?? messageOf(cause)}`);
  }
}

/** Throws a UsageError if one of these settings is given beside a secret. */
export function rejectBesideSecret(settings: Settings, names: readonly string[]): void {
  const given = names.find((name) => settings.has(name));
  if (given === undefined) return;
  throw new UsageError(
    `--${given} cannot be used with a secret (--secret-file or ${secretVariable}), which provides the certificates`,
  );
}
