/**
 * @module
 * Formats log lines for stderr: one JSON object per line for machines, or short text for people.
 */

import { auditedWrite, type LogFields, type LogLevel, type LogLine, loggerOf } from "../../base/logger.ts";

const levels = ["debug", "info", "warn", "error"] as const;

export interface LogStyle {
  readonly node: string;
  /** The minimum level to write. Writes to audited keys are logged at any level. */
  readonly level: LogLevel;
  readonly format: "json" | "pretty";
}

/** Defaults to `info` for unknown text. */
export function parseLogLevel(text: string | undefined): LogLevel {
  return levels.find((level) => level === text) ?? "info";
}

/** Writes the lines of one node; its level may change while it runs. */
export class LogPrinter {
  readonly #style: LogStyle;
  readonly #write: (text: string) => void;
  #level: LogLevel;

  constructor(style: LogStyle, write: (text: string) => void) {
    this.#style = style;
    this.#write = write;
    this.#level = style.level;
  }

  /** Bound, so that it can be passed as a callback. */
  readonly print = (line: LogLine): void => {
    const meetsLevel = levels.indexOf(line.level) >= levels.indexOf(this.#level);
    if (meetsLevel || line.message.startsWith(auditedWrite)) this.#emit(line);
  };

  /** Switches between `debug` and the initial level. The switch is logged at any level. */
  toggleDebug(nodeFields: LogFields = {}): void {
    this.#level = this.#level === "debug" ? this.#style.level : "debug";
    const message = `lines of level ${this.#level} and above are written from now on`;
    loggerOf((line) => this.#emit(line)).info(message, { ...nodeFields, logLevel: this.#level });
  }

  #emit(line: LogLine): void {
    const render = this.#style.format === "json" ? renderJson : renderPretty;
    this.#write(`${render(line, this.#style.node, new Date())}\n`);
  }
}

function renderJson(line: LogLine, node: string, time: Date): string {
  const { level, actor, message, fields } = line;
  const head = { time: time.toISOString(), level, node, actor, message };
  const others = Object.fromEntries(Object.entries(fields).filter(([name]) => !Object.hasOwn(head, name)));
  // The fixed fields come first. In a merged object, numeric field names would precede them.
  const tail = JSON.stringify(others).slice(1);
  return `${JSON.stringify(head).slice(0, -1)}${tail === "}" ? "" : ","}${tail}`;
}

function renderPretty(line: LogLine, node: string, time: Date): string {
  // With its Z, because people and `--at` take a time without a zone as local.
  const clock = time.toISOString().slice(11);
  const fields = Object.entries(line.fields).map(([name, value]) => ` ${name}=${prettyValue(value)}`);
  const text = `${line.level.padEnd(5)} ${node} ${line.actor.padEnd(7)} ${line.message}${fields.join("")}`;
  return `${clock} ${escapeControls(text)}`;
}

function prettyValue(value: LogFields[string]): string {
  return typeof value === "string" && (value === "" || /[\s"=]/.test(value)) ? JSON.stringify(value) : String(value);
}

/** A line may contain untrusted input, which must not break the line or send escape sequences to the terminal. */
function escapeControls(text: string): string {
  return text.replace(/[\p{Cc}\u2028\u2029]/gu, (character) => {
    return `\\u${character.charCodeAt(0).toString(16).padStart(4, "0")}`;
  });
}
