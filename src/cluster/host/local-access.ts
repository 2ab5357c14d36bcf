/**
 * @module
 * A running node's local admin token, which creates the first token or replaces a lost one. The node's program has it,
 * and so has any user who can read the data directory, and could therefore read the store anyway.
 *
 * Also creates the client for nodes on this machine.
 */

import { createHash, randomBytes } from "node:crypto";
import { readFileSync, realpathSync, rmSync } from "node:fs";
import { writeFile } from "node:fs/promises";
import { dirname, join } from "node:path";
import { StartError } from "../../base/errors/balsa-error.ts";
import { messageOf } from "../../base/errors/caught.ts";
import { parseJsonFields } from "../../base/json/lenient.ts";
import { BalsaClient, type ClientOptions } from "../../client/balsa-client.ts";
import { NodeTransport } from "../../client/transport/node-transport.ts";
import type { DirectoryWatch } from "../../storage/directory/directory-watch.ts";
import { errorCode, privateFileMode } from "../../storage/disk/files.ts";
import { type FindPort, LocalTransport } from "./local-transport.ts";

const fileName = "local-access.json";

export function newLocalToken(): string {
  return randomBytes(32).toString("base64url");
}

/** The URL and the local token of a node on this machine. */
export interface LocalEndpoint {
  readonly url: string;
  readonly token: string;
}

export class LocalAccess {
  readonly token: string;
  readonly #watch: DirectoryWatch | undefined;
  #path: string | null = null;

  /** Once `watch` finds another directory at the path, the file there is not removed. */
  constructor(token: string, watch?: DirectoryWatch) {
    this.#watch = watch;
    this.token = token;
  }

  get hash(): Uint8Array {
    return new Uint8Array(createHash("sha256").update(this.token).digest());
  }

  /** Writes the file that `readLocalEndpoint` reads while the node runs. Only its owner can read it. */
  async publish(directory: string, url: string): Promise<void> {
    const path = join(directory, fileName);
    try {
      // A file from an earlier run may belong to another user.
      rmSync(path, { force: true });
      this.#path = path;
      await writeFile(path, `${JSON.stringify({ url, token: this.token })}\n`, { mode: privateFileMode, flag: "wx" });
    } catch (cause) {
      throw new StartError(`cannot write ${path}: ${errorCode(cause)}`, { cause });
    }
  }

  close(): void {
    if (this.#path !== null && this.#watch?.isReplaced() !== true) rmSync(this.#path, { force: true });
    this.#path = null;
  }
}

/** Throws a StartError when no node runs on the directory, or this user may not read it. */
export function readLocalEndpoint(directory: string): LocalEndpoint {
  try {
    // The error of `JSON.parse` would quote the token.
    const { url, token } = parseJsonFields(readFileSync(join(directory, fileName), "utf8"));
    if (typeof url === "string" && typeof token === "string") return { url, token };
    throw new Error(`${fileName} is damaged: restart the node`);
  } catch (cause) {
    throw new StartError(`no node can be reached by the directory ${directory}: ${messageOf(cause)}`, { cause });
  }
}

/** Like `readLocalEndpoint`, and names the directory that really has the file, behind any links. Throws any error. */
export function findLocalEndpoint(path: string): LocalEndpoint & { readonly directory: string } {
  const directory = dirname(realpathSync(join(path, fileName)));
  return { ...readLocalEndpoint(directory), directory };
}

/** Removes the file that a killed node has left. Only for the process that has the directory. */
export function removeLocalEndpoint(directory: string): void {
  rmSync(join(directory, fileName), { force: true });
}

/**
 * Skips certificate verification. The traffic stays on this machine, and the certificates may be for external names and
 * from any CA.
 */
export function makeLocalClient(options: Omit<ClientOptions, "tls">, findPort?: FindPort): BalsaClient {
  const network = new NodeTransport({ rejectUnauthorized: false });
  return new BalsaClient(options, findPort === undefined ? network : new LocalTransport(network, findPort));
}
