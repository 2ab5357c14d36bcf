/**
 * @module
 * The commands and options from which the completion script of each shell is generated.
 */

export interface CompletedCommand {
  /** The words after `balsa`, such as `lease grant`. Empty for `balsa` itself. */
  readonly path: string;
  readonly options: readonly CompletedOption[];
  /** Its subcommands, or the allowed values of its argument. */
  readonly commands: readonly { readonly name: string; readonly description: string }[];
  /** Whether an argument is a file or a directory. */
  readonly takesPath: boolean;
  /** Whether a command to run may follow `--`. */
  readonly runs: boolean;
}

export interface CompletedOption {
  readonly long: string;
  readonly short: string | undefined;
  readonly description: string;
  readonly takesValue: boolean;
  readonly choices: readonly string[];
  /** Whether its value is a file or a directory. */
  readonly isPath: boolean;
}
