/**
 * @module
 * The root component: it holds the token, follows the connection, and shows the sign-in form or the views.
 */

import type { VNode } from "preact";
import { useEffect, useLayoutEffect, useMemo, useRef, useState } from "preact/hooks";
import { Api, balsaCodeOf } from "../api/api.ts";
import { type ConnectionStatus, loadConnection } from "../api/connection.ts";
import { ConsoleClient } from "../api/console-client.ts";
import { loadIdentity, type SignedInUser } from "../api/identity.ts";
import { ConnectionContext, SessionContext } from "../api/session.ts";
import { usePoll } from "../api/use-poll.ts";
import { Badge, Button, visibleText, WhenLoaded } from "../ui/index.ts";
import { clearNotices } from "../ui/notices.tsx";
import { discardEdits, resumeEdits, savesEnded, useEditGuard } from "../views/keys/edits.tsx";
import { AppFrame } from "./frame.tsx";
import { SignIn } from "./sign-in.tsx";
import { readStored, writeStored } from "./storage.ts";
import { SignOut } from "./unsaved-edits.tsx";
import { Views } from "./views.tsx";

const connectionPollMs = 1_000;
const electionMs = 1_500;
/** How soon the console notices that its token has expired or was revoked. */
const identityPollMs = 3_000;
const anonymous = new Api(location.origin, undefined);
const connecting: ConnectionStatus = { state: "connecting", detail: "" };

export function App(): VNode {
  const connection = useNodeConnection();
  const [{ token, round }, setToken] = useState(() => ({
    token: takeLinkedToken() ?? readStored("sessionStorage", "token"),
    round: 0,
  }));
  const changeToken = (next: string | undefined): void => {
    writeStored("sessionStorage", "token", next);
    // Before the views end, so that the outcomes of their requests are still shown.
    clearNotices();
    setToken((last) => ({ token: next, round: last.round + 1 }));
  };
  useEditGuard();
  // In a tab that shows the console already, the link loads no page.
  useEffect(() => {
    const followLink = (): void => {
      const linked = takeLinkedToken();
      if (linked !== undefined) changeToken(linked);
    };
    followLink();
    addEventListener("hashchange", followLink);
    return () => removeEventListener("hashchange", followLink);
  }, []);
  return (
    <ConnectionContext.Provider value={connection}>
      <WithToken key={round} token={token} onToken={changeToken} />
    </ConnectionContext.Provider>
  );
}

/** Moves the token of the link that `auto` prints from the address to the tab's storage. */
function takeLinkedToken(): string | undefined {
  const [, token] = /^#token=(.+)$/.exec(location.hash) ?? [];
  if (token === undefined) return undefined;
  writeStored("sessionStorage", "token", token);
  history.replaceState(null, "", location.pathname + location.search);
  return token;
}

/** A node that stops being ready is reported only if that outlasts an ordinary election. */
function useNodeConnection(): ConnectionStatus {
  const { data = connecting } = usePoll((signal) => loadConnection(anonymous, signal), connectionPollMs);
  const [shown, setShown] = useState(connecting);
  const latest = useRef(data);
  latest.current = data;
  const mayBeElection = shown.state === "ready" && (data.state === "no-quorum" || data.state === "not-ready");
  useEffect(() => {
    if (!mayBeElection) return undefined;
    const timer = setTimeout(() => setShown(latest.current), electionMs);
    return () => clearTimeout(timer);
  }, [mayBeElection]);
  useEffect(() => {
    if (!mayBeElection) setShown(data);
  }, [mayBeElection, data.state, data.detail]);
  return shown;
}

interface WithTokenProps {
  readonly token: string | undefined;
  readonly onToken: (token: string | undefined) => void;
}

/** Mounted again for each token, so that nothing loaded with one token is shown with another. */
function WithToken({ token, onToken }: WithTokenProps): VNode {
  const api = useMemo(() => new Api(location.origin, token), []);
  const client = useMemo(() => new ConsoleClient({ endpoints: [location.origin], token }), []);
  // Closing would abort a save, and leave its outcome unknown.
  useEffect(() => () => void savesEnded().then(() => client.close()), []);
  const [isRejected, setRejected] = useState(false);
  const [wantsSignIn, setWantsSignIn] = useState(false);
  // A rejected token is not sent again: each attempt is a line in the audit log.
  const polled = usePoll(async (signal) => (isRejected ? undefined : await loadIdentity(api, signal)), identityPollMs, [
    isRejected,
  ]);
  const { data: identity, error } = polled;
  const isRejectedNow = balsaCodeOf(error) === "UNAUTHENTICATED";
  useEffect(() => {
    if (!isRejectedNow) return;
    writeStored("sessionStorage", "token", undefined);
    setRejected(true);
  }, [isRejectedNow]);
  const session = useMemo(() => identity && { api, client, identity }, [JSON.stringify(identity)]);
  useLayoutEffect(() => session && resumeEdits(session.identity), [session]);
  if (isRejected || isRejectedNow || wantsSignIn) {
    const hasEnded = !wantsSignIn && token !== undefined;
    const onCancel = wantsSignIn ? () => setWantsSignIn(false) : hasEnded ? () => onToken(undefined) : undefined;
    return (
      <AppFrame>
        <SignIn hasEnded={hasEnded} onSignIn={onToken} onCancel={onCancel} />
      </AppFrame>
    );
  }
  if (session === undefined)
    return (
      <AppFrame>
        <WhenLoaded polled={polled}>{() => null}</WhenLoaded>
      </AppFrame>
    );
  const signOut = (): void => {
    onToken(undefined);
    discardEdits();
  };
  const account = (
    <Account
      identity={session.identity}
      hasToken={token !== undefined}
      onSignIn={() => setWantsSignIn(true)}
      onSignOut={signOut}
    />
  );
  return (
    <SessionContext.Provider value={session}>
      <Views account={account} />
    </SessionContext.Provider>
  );
}

interface AccountProps {
  readonly identity: SignedInUser;
  /** The token in a node's directory has no name. */
  readonly hasToken: boolean;
  readonly onSignIn: () => void;
  readonly onSignOut: () => void;
}

function Account({ identity: { name, mode }, hasToken, onSignIn, onSignOut }: AccountProps): VNode | null {
  if (mode === "off") return null;
  if (!hasToken)
    return (
      <Button kind="quiet" small onClick={onSignIn}>
        Sign in
      </Button>
    );
  return (
    <>
      <Badge title="The name of your token">{visibleText(name ?? "owner")}</Badge>
      <SignOut onSignOut={onSignOut} />
    </>
  );
}
