/**
 * @module
 * How the node of a single app responds to a request without its token.
 */

/** Names the node's directory, percent-encoded. The command line finds the token there, if its user may read it. */
export const directoryHeader = "balsa-directory";

/** The name and the value of that header. */
export function directoryHeaderOf(directory: string): [string, string] {
  return [directoryHeader, encodeURIComponent(directory)];
}

export function tokenAdvice(directory: string): string {
  return (
    `the node of a single app requires a token. The app's user can read it in the file auto/token of ${directory}: ` +
    "send it as Authorization: Bearer <token>. BALSA_TOKENS=off opens the node to all local users, and to peers. " +
    'With temporary: true, pass tokens: "off" instead'
  );
}
