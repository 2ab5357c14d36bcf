/**
 * @module
 * How views reach the cluster.
 */

export { type Api, balsaCodeOf, readResponseError } from "./api.ts";
export { mayRead, mayWrite, type SignedInUser } from "./identity.ts";
export { type ConsoleSession, useConnection, useSession } from "./session.ts";
export { type Action, useAction, useIsMounted } from "./use-action.ts";
export { type Polled, useIsVisible, useNow, usePoll } from "./use-poll.ts";
export { useWatch } from "./use-watch.ts";
