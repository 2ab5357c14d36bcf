/**
 * @module
 * How views reach the cluster.
 */

export { type Api, codeOf, errorOf } from "./api.ts";
export { type Identity, mayRead, mayWrite } from "./identity.ts";
export { type Session, useConnection, useSession } from "./session.ts";
export { type Action, useAction, useIsMounted } from "./use-action.ts";
export { type Polled, useIsVisible, useNow, usePoll } from "./use-poll.ts";
export { useWatch } from "./use-watch.ts";
