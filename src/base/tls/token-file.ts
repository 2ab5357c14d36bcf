/**
 * @module
 * A token in a file that may be replaced while the process runs.
 */

import { readFile, stat } from "node:fs/promises";
import { decodeText } from "../text/decode.ts";
import { containsClusterSecret } from "./cluster-secret.ts";

export function isToken(text: string): boolean {
  return /^[\x21-\x7e]+$/.test(text);
}

/** The file's text without a byte-order mark and surrounding white space. Throws if it is not text. */
export function tokenTextIn(bytes: Uint8Array): string {
  const decoded = decodeText(bytes);
  if (decoded.kind === "fault") throw new Error(`it holds no text: ${decoded.why}`);
  return decoded.text.trim();
}

export class TokenFile {
  readonly #path: string;
  #token: string;

  /** `token` is what the file held at the start. Undefined if there is no token, or it is not from a file. */
  static of(path: string | undefined, token: string | undefined): TokenFile | undefined {
    return path === undefined || token === undefined ? undefined : new TokenFile(path, token);
  }

  private constructor(path: string, token: string) {
    this.#path = path;
    this.#token = token;
  }

  /** The token in the file now, or the previous one while the file is missing, empty or invalid. Never rejects. */
  async read(): Promise<string> {
    const text = await this.#text().catch(() => "");
    if (isToken(text) && !containsClusterSecret(text)) this.#token = text;
    return this.#token;
  }

  /** A pipe is read only at the start: a second read would block, or take data that is not a token. */
  async #text(): Promise<string> {
    return (await stat(this.#path)).isFile() ? tokenTextIn(await readFile(this.#path)) : "";
  }
}
