/**
 * @module
 * Text within a command that is printed to be pasted into a shell.
 */

/** As it is where every shell takes it for one word, else in quotes. */
export function shellWord(text: string): string {
  return /^[\w%+,./:=@-]+$/.test(text) ? text : `'${text.replaceAll("'", "'\\''")}'`;
}
