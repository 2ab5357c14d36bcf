/**
 * @module
 * Log lines, and the logger through which the main thread writes them.
 */

export type LogLevel = "debug" | "info" | "warn" | "error";

export interface LogFields {
  readonly [name: string]: string | number | boolean | null;
}

/** One structured log entry. */
export interface LogLine {
  readonly level: LogLevel;
  /** `main`, or the name of the actor that logged it. */
  readonly actor: string;
  readonly message: string;
  readonly fields: LogFields;
}

/** The start of each message about a write to a prefix of `auditPrefixes`. */
export const auditedWrite = "a write to audited keys";

/** For example `log.warn("the disk is slow")`. Each method also works as a callback. */
export type Logger = Readonly<Record<LogLevel, (message: string, fields?: LogFields) => void>>;

/** `write` is the option `log`. Every line gets the current `commonFields`. */
export function loggerOf(write: (line: LogLine) => void, commonFields: () => LogFields = () => ({})): Logger {
  const at = (level: LogLevel) => (message: string, fields?: LogFields) =>
    write({ level, actor: "main", message, fields: { ...commonFields(), ...fields } });
  return { debug: at("debug"), info: at("info"), warn: at("warn"), error: at("error") };
}
