/**
 * @module
 * The notices about an edit or its save that appear in every view. Each names its key.
 */

import type { VNode } from "preact";
import { useContext } from "preact/hooks";
import { SessionContext } from "../../api/session.ts";
import { KeyText, Notice, ProblemNotice } from "../../ui/index.ts";
import { keysHref } from "./model/keys-route.ts";
import type { Save } from "./model/writes.ts";

const nameBytesMax = 120;

export function SavedNotice({ name }: { readonly name: Uint8Array }): VNode {
  return <Notice tone="good" title={titleOf("Saved", name)} />;
}

export function SavingNotice({ name }: { readonly name: Uint8Array }): VNode {
  return <Notice title={titleOf("Saving", name)}>The request was sent, and cannot be cancelled.</Notice>;
}

/** For an edit that the user has left. `name` is undefined for a new key. */
export function PendingNotice({ name }: { readonly name: Uint8Array | undefined }): VNode {
  const isSignedIn = useContext(SessionContext) !== null;
  return (
    <Notice title={name === undefined ? "Unsaved new key" : titleOf("Unsaved edit of", name)}>
      {isSignedIn && <a href={keysHref(name === undefined ? { isNew: true } : { key: name })}>Back to your edit</a>}
    </Notice>
  );
}

interface UnsavedProps {
  readonly save: Save;
  readonly isNew: boolean;
  /** False once the edit is discarded. */
  readonly hasEdit: boolean;
}

export function UnsavedNotice({ save: { key, isRunning, conflict, error }, isNew, hasEdit }: UnsavedProps): VNode {
  const isSignedIn = useContext(SessionContext) !== null;
  if (isRunning) return <SavingNotice name={key} />;
  const back = hasEdit && isSignedIn && <a href={keysHref(isNew ? { isNew } : { key })}>Back to your edit</a>;
  if (error !== undefined)
    return (
      <ProblemNotice error={error} isWrite>
        <p>
          {titleOf("While saving", key)}. {back}
        </p>
      </ProblemNotice>
    );
  return (
    <Notice tone="warn" title={titleOf("Conflict at", key)}>
      {conflict?.isEqual === true ? "It has the same value as yours." : "Nothing was saved."} {back}
    </Notice>
  );
}

function titleOf(words: string, name: Uint8Array): VNode {
  return (
    <>
      {words} <KeyText value={name} max={nameBytesMax} />
    </>
  );
}
