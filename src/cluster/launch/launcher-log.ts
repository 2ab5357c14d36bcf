/**
 * @module
 * The stderr output of `balsa cluster`: its own lines and those of its nodes, as text or JSON.
 */

import { parseJsonFields } from "../../base/json/lenient.ts";

export type LauncherLevel = "info" | "warn" | "error";

export interface LauncherLog {
  /** Logs a line of the launcher itself, optionally about one node. */
  write(level: LauncherLevel, message: string, node?: string): void;
  /** Forwards a line from a node's stderr. */
  forward(node: string, line: string): void;
}

type Write = (text: string) => void;

/** Prefixes each line with its node's name. */
export class PrefixedLog implements LauncherLog {
  readonly #write: Write;
  readonly #colours: boolean;

  constructor(write: Write, colours: boolean) {
    this.#write = write;
    this.#colours = colours;
  }

  write(_level: LauncherLevel, message: string, node?: string): void {
    if (node === undefined) this.#write(`balsa: ${message}\n`);
    else this.forward(node, message);
  }

  forward(node: string, line: string): void {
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

  /** A line about no single node has `node: "cluster"`, so that log readers can rely on the field. */
  write(level: LauncherLevel, message: string, node = "cluster"): void {
    this.#put(level, node, "launcher", message);
  }

  /** Passes a node's JSON through, and wraps plain text, which comes from early startup or from Node.js itself. */
  forward(node: string, line: string): void {
    if (line.trim() === "") return;
    if (line.startsWith("{") && "node" in parseJsonFields(line)) this.#write(`${line}\n`);
    else this.#put(line.startsWith("balsa: ") ? "error" : "warn", node, "main", line.replace(/^balsa: /, ""));
  }

  #put(level: LauncherLevel, node: string, actor: string, message: string): void {
    this.#write(`${JSON.stringify({ time: new Date().toISOString(), level, node, actor, message })}\n`);
  }
}
