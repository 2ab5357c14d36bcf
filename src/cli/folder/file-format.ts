/**
 * @module
 * Converts between keys and files: which names are valid, and how a file's bytes become a value. It does no I/O.
 */

import { isUtf8 } from "node:buffer";
import { decodeText } from "../../base/text/decode.ts";
import { quoteKey } from "../import/key-loader.ts";
import { rejectKeys } from "./folder-error.ts";
import type { FolderEntry } from "./skip.ts";

const lineFeed = Buffer.from("\n");
/** The limit of common file systems for one part of a path. */
const partBytesMax = 255;
const forbiddenOnWindows = /[<>:"|?*]|[. ]$|^(con|prn|aux|nul|conin\$|conout\$|(com|lpt)[\d\xb9\xb2\xb3]) *(\.|$)/i;

export const normalizationNote = "apply takes names in NFC, even with --raw";

/** `--raw` affects every value, so it must not be advised for a folder that also has ordinary text. */
export const rawAdvice: string =
  "--raw keeps the bytes of all files, so apply would add each text file's final line feed to its value: " +
  "use a separate folder with --raw for keys, certificates and binary files";

export interface FileContent {
  /** The path below the directory, with `/` between its parts. */
  readonly name: string;
  readonly bytes: Uint8Array;
}

export interface FileFormat {
  /** The prefix of the keys. */
  readonly folder: Uint8Array;
  readonly isRaw: boolean;
  /** The files are not for `apply`: a name or value that it would change is written as it is, instead of rejected. */
  readonly isOneWay?: boolean;
}

/** The value of a text file, however an editor has saved it. `why` if it is not text. */
export function valueOfText(bytes: Uint8Array): Buffer | { readonly why: string } {
  const decoded = decodeText(bytes, { allowsNul: true });
  if (decoded.kind === "fault") return decoded;
  const lines = decoded.text.replaceAll("\r\n", "\n");
  return Buffer.from(lines.endsWith("\n") ? lines.slice(0, -1) : lines);
}

/** Why neither command takes this name. */
export function problemOfName(name: Uint8Array): string | undefined {
  if (!isUtf8(name)) return "its name is not UTF-8";
  const text = Buffer.from(name).toString();
  if (text.includes("\\")) return "its name has a backslash";
  return /\p{Cc}/u.test(text) ? "its name has a control character" : undefined;
}

/** The files that `apply` turns into exactly these keys. Throws a FolderError if there are none. */
export function filesOf(
  entries: readonly FolderEntry[],
  { folder, isRaw, isOneWay = false }: FileFormat,
  platform: NodeJS.Platform = process.platform,
): FileContent[] {
  const tree = new Tree();
  const problems: string[] = [];
  let advice = `. ${rawAdvice}`;
  const files = entries.map(({ key, value }) => {
    const nameBytes = key.subarray(folder.length);
    const name = Buffer.from(nameBytes).toString();
    const bytes = isRaw ? value : Buffer.concat([value, lineFeed]);
    let problem =
      problemOfName(nameBytes) ??
      (isOneWay ? undefined : problemOfNormalization(name)) ??
      problemOfPath(name, platform) ??
      tree.add(name);
    const textProblem = isRaw || problem !== undefined ? undefined : problemOfText(value, bytes);
    if (textProblem !== undefined && isOneWay) return { name, bytes: value };
    // Only the first such key gets the advice.
    if (textProblem !== undefined) [problem, advice] = [textProblem + advice, ""];
    if (problem !== undefined) problems.push(`the key ${quoteKey(key)} cannot be a file: ${problem}`);
    return { name, bytes };
  });
  rejectKeys(problems);
  return files;
}

function problemOfNormalization(name: string): string | undefined {
  return name === name.normalize()
    ? undefined
    : `its name would not be read back the same, because ${normalizationNote}`;
}

function problemOfPath(name: string, platform: NodeJS.Platform): string | undefined {
  for (const part of name.split("/")) {
    if (part === "") return "a part of its name is empty";
    if (Buffer.byteLength(part) > partBytesMax) return `a part of its name is longer than ${partBytesMax} bytes`;
    if (platform === "win32" && forbiddenOnWindows.test(part))
      return `Windows forbids the name ${JSON.stringify(part)}`;
  }
  return undefined;
}

function problemOfText(value: Uint8Array, file: Uint8Array): string | undefined {
  const read = valueOfText(file);
  if (!("why" in read) && read.equals(value)) return undefined;
  const reason = isUtf8(value) ? "has a byte order mark, or a carriage return at a line's end" : "is not UTF-8";
  return `its value ${reason}, so apply would not read it back the same`;
}

interface TreeNode {
  readonly part: string;
  /** By their names without case. Undefined for a file. */
  readonly children: Map<string, TreeNode> | undefined;
}

/** Finds the paths that collide on some file system, so that an export can be checked out anywhere. */
class Tree {
  readonly #root = new Map<string, TreeNode>();

  /** Returns the collision with an earlier name, if there is one. */
  add(name: string): string | undefined {
    const parts = name.split("/");
    let siblings: Map<string, TreeNode> | undefined = this.#root;
    for (const [at, part] of parts.entries()) {
      const isFile = at === parts.length - 1;
      // Some letters, such as the Greek sigma, have two forms in one case.
      const caseless = part.toLowerCase().toUpperCase().normalize();
      const node: TreeNode = siblings?.get(caseless) ?? { part, children: isFile ? undefined : new Map() };
      if (node.part !== part || isFile !== (node.children === undefined)) {
        const [own, other] = [part, node.part].map((last) => JSON.stringify([...parts.slice(0, at), last].join("/")));
        return own === other
          ? `${own} would be both a file and a directory`
          : `${own} and ${other} differ only in case`;
      }
      siblings?.set(caseless, node);
      siblings = node.children;
    }
    return undefined;
  }
}
