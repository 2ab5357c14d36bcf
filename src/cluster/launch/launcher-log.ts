/**
 * @module
 * What `balsa cluster` writes to stderr: its own lines and those of its nodes, for people or as JSON.
 */

export type LauncherLevel = "info" | "warn" | "error";

export interface LauncherLog {
  /** A line of the launcher itself; `node`: which node it is about. */
  say(level: LauncherLevel, message: string, node?: string): void;
  /** A line that this node wrote to its stderr. */
  pass(node: string, line: string): void;
}

type Write = (text: string) => void;

/** Each line with the name of its node in front, whatever the node writes. */
export class PrefixedLog implements LauncherLog {
  readonly #write: Write;
  readonly #colours: boolean;

  constructor(write: Write, colours: boolean) {
    this.#write = write;
    this.#colours = colours;
  }

  say(_level: LauncherLevel, message: string, node?: string): void {
    if (node === undefined) this.#write(`balsa: ${message}\n`);
    else this.pass(node, message);
  }

  pass(node: string, line: string): void {
    const colour = 31 + (Number(node.slice(1)) % 6);
    const prefix = this.#colours ? `\u001b[${colour}m${node} |\u001b[0m` : `${node} |`;
    this.#write(`${prefix} ${line}\n`);
  }
}

/** Each line is one JSON object with `time`, `level`, `node`, `actor` and `message`. */
export class JsonLog implements LauncherLog {
  readonly #write: Write;

  constructor(write: Write) {
    this.#write = write;
  }

  /** Lines about no single node name the node `cluster`: programs that read the log may rely on the field. */
  say(level: LauncherLevel, message: string, node = "cluster"): void {
    this.#put(level, node, "launcher", message);
  }

  /** A node's own JSON is written as it is. Before its log begins, and when Node.js itself complains, it writes text. */
  pass(node: string, line: string): void {
    if (line.trim() === "") return;
    if (isLogLine(line)) this.#write(`${line}\n`);
    else this.#put(line.startsWith("balsa: ") ? "error" : "warn", node, "main", line.replace(/^balsa: /, ""));
  }

  #put(level: LauncherLevel, node: string, actor: string, message: string): void {
    this.#write(`${JSON.stringify({ time: new Date().toISOString(), level, node, actor, message })}\n`);
  }
}

function isLogLine(line: string): boolean {
  if (!line.startsWith("{")) return false;
  try {
    const parsed: unknown = JSON.parse(line);
    return typeof parsed === "object" && parsed !== null && "node" in parsed;
  } catch {
    return false; // Text that begins with a brace.
  }
}
