/**
 * @module
 * Hints for likely mistakes with endpoints and keys.
 */

import { existsSync } from "node:fs";
import { dirname, join } from "node:path";
import type { BalsaError } from "../../base/errors/balsa-error.ts";
import type { Flags } from "../args/resolve.ts";

/** Returns a hint to print after the error, or undefined. */
export function adviceOn(error: BalsaError, endpoints: readonly URL[], flags: Flags): string | undefined {
  if (error.code === "UNAUTHENTICATED") return adviceOnToken(flags);
  // The node's error already explains a forbidden origin.
  if (error.code === "FORBIDDEN" && flags["origin"] === undefined)
    return "balsa token whoami shows this token's permissions; an admin sees all tokens with balsa token list";
  if (error.code === "BAD_REQUEST" && error.message.includes("accepts only TLS"))
    return "for a cluster with a secret, use --secret-file; otherwise start each of --endpoints with https://";
  if (error.code === "UNREACHABLE" || error.code === "CONNECTION_LOST")
    return adviceOnConnection(error, endpoints, flags);
  return undefined;
}

function adviceOnToken(flags: Flags): string {
  const isGiven = [flags["tokenFile"], process.env["BALSA_TOKEN"], process.env["BALSA_TOKEN_FILE"]].some(Boolean);
  const hasSecret = [flags["secretFile"], process.env["BALSA_SECRET"], process.env["BALSA_SECRET_FILE"]].some(Boolean);
  if (hasSecret && !isGiven)
    return "the node does not trust the first secret of this list: put the node's secret first";
  return isGiven
    ? "the token may have expired or be revoked: balsa token create makes another"
    : "--token-file names a file with a token, and the variable BALSA_TOKEN can hold one";
}

function adviceOnConnection({ message }: BalsaError, endpoints: readonly URL[], flags: Flags): string | undefined {
  if (message.includes("Parse Error")) {
    return "that server does not speak HTTP; use the --http address of a node, not its --raft address";
  }
  if (message.includes("that is not trusted"))
    return "--tls-ca names the file with that CA: ca.crt; for a cluster with a secret, use --secret-file";
  if (["speaks", "certificate of", "a proxy responded"].some((phrase) => message.includes(phrase))) return undefined;
  if (message.includes("socket hang up") && endpoints.some(({ protocol }) => protocol === "http:"))
    return "if that node takes connections with TLS only, its endpoint begins with https://";
  const portless = endpoints.find(({ port }) => port === "");
  if (portless !== undefined) {
    const port = portless.protocol === "https:" ? 443 : 80;
    return `${portless.host} has no port, so ${port} was asked; nodes listen at 8091 by default`;
  }
  if (flags["endpoints"] !== undefined || process.env["BALSA_ENDPOINTS"] !== undefined) return undefined;
  return adviceOnMissingNode(process.cwd());
}

/** In an app's folder, `balsa cluster` would start another, empty cluster. */
export function adviceOnMissingNode(cwd: string): string {
  const others = "--endpoints host:port names others";
  if (existsSync(join(cwd, ".balsa"))) return `is the app running? Its node in .balsa runs only with it; ${others}`;
  for (let folder = dirname(cwd); folder !== dirname(folder); folder = dirname(folder))
    if (existsSync(join(folder, ".balsa"))) return `to reach the app's node, run this command in ${folder}; ${others}`;
  return `is a node running? balsa cluster starts three here; ${others}`;
}

/** A hint for a key that looks like a glob pattern. Undefined for other keys. */
export function adviceOnPattern(key: string): string | undefined {
  if (!/[*?]$/.test(key)) return undefined;
  const prefix = key.replace(/[*?]+$/, "");
  return `${JSON.stringify(key)} is taken as a key, not as a pattern; ${JSON.stringify(prefix)} is the prefix`;
}

/** A hint for the key of a command that has --prefix, if it looks like a folder or a pattern. */
export function adviceOnKey(key: string): string | undefined {
  if (!key.endsWith("/")) return adviceOnPattern(key);
  return `${JSON.stringify(key)} is taken as one key, not as a folder; --prefix means all keys that start with it`;
}
