/**
 * @module
 * What every view gets from the shell: the clients with the user's token, and the state of the connection.
 */

import { type Context, createContext } from "preact";
import { useContext } from "preact/hooks";
import type { Api } from "./api.ts";
import type { Connection } from "./connection.ts";
import type { ConsoleClient } from "./console-client.ts";
import type { Identity } from "./identity.ts";

/** Views are mounted again when the token changes. */
export interface Session {
  /** Its only endpoint is the node that served the page. */
  readonly client: ConsoleClient;
  readonly api: Api;
  readonly identity: Identity;
}

export const SessionContext: Context<Session | null> = createContext<Session | null>(null);
export const ConnectionContext: Context<Connection> = createContext<Connection>({ state: "connecting", detail: "" });

export function useSession(): Session {
  const session = useContext(SessionContext);
  if (session === null) throw new Error("useSession is called outside the shell");
  return session;
}

/** The shell shows a banner for every state but `ready`. */
export function useConnection(): Connection {
  return useContext(ConnectionContext);
}
