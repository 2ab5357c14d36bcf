/**
 * @module
 * What every view gets from the shell: the clients with the user's token, and the state of the connection.
 */

import { type Context, createContext } from "preact";
import { useContext } from "preact/hooks";
import type { Api } from "./api.ts";
import type { ConnectionStatus } from "./connection.ts";
import type { ConsoleClient } from "./console-client.ts";
import type { SignedInUser } from "./identity.ts";

/** Views are mounted again when the token changes. */
export interface ConsoleSession {
  /** Its only endpoint is the node that served the page. */
  readonly client: ConsoleClient;
  readonly api: Api;
  readonly identity: SignedInUser;
}

export const SessionContext: Context<ConsoleSession | null> = createContext<ConsoleSession | null>(null);
export const ConnectionContext: Context<ConnectionStatus> = createContext<ConnectionStatus>({
  state: "connecting",
  detail: "",
});

export function useSession(): ConsoleSession {
  const session = useContext(SessionContext);
  if (session === null) throw new Error("useSession is called outside the shell");
  return session;
}

/** The shell shows a banner for every state but `ready`. */
export function useConnection(): ConnectionStatus {
  return useContext(ConnectionContext);
}
