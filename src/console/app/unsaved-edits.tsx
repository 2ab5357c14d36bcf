/**
 * @module
 * The texts of unsaved edits, where the user is about to lose them: before a sign-out, and beside the sign-in form.
 */

import type { VNode } from "preact";
import { useState } from "preact/hooks";
import { Button, Card, Confirm, CopyButton, Field, visibleText } from "../ui/index.ts";
import { copyLineEnds } from "../views/keys/editor.tsx";
import { discardEdits, type Edit, unsavedEdits, useUnsavedEdits } from "../views/keys/edits.tsx";
import { storedTextOf } from "../views/keys/model/draft.ts";

/** Asks first if an edit is unsaved. */
export function SignOut({ onSignOut }: { readonly onSignOut: () => void }): VNode {
  const [isAsking, setAsking] = useState(false);
  return (
    <>
      <Button kind="quiet" small onClick={() => (unsavedEdits().length > 0 ? setAsking(true) : onSignOut())}>
        Sign out
      </Button>
      {isAsking && <Question onSignOut={onSignOut} onClose={() => setAsking(false)} />}
    </>
  );
}

function Question({ onSignOut, onClose }: { readonly onSignOut: () => void; readonly onClose: () => void }): VNode {
  const edits = useUnsavedEdits();
  return (
    <Confirm
      title="Sign out?"
      action="Sign out"
      danger
      onConfirm={async () => undefined}
      onDone={onSignOut}
      onClose={onClose}
    >
      <p>{edits.length > 0 ? "This discards your unsaved edits." : "Your edits were saved."}</p>
      {edits.map(([id, edit]) => (
        <EditText key={id} edit={edit} />
      ))}
    </Confirm>
  );
}

export function UnsavedEdits(): VNode | null {
  const edits = useUnsavedEdits();
  if (edits.length === 0) return null;
  return (
    <Card
      title="Unsaved edits"
      description="You can continue an edit if your next token may read and write its key. Otherwise, copy the text now."
    >
      {edits.map(([id, edit]) => (
        <EditText key={id} edit={edit} />
      ))}
      <div class="row end">
        <Button kind="danger" onClick={discardEdits}>
          Discard
        </Button>
      </div>
    </Card>
  );
}

function EditText({ edit: { base, restored, name, draft, save } }: { readonly edit: Edit }): VNode {
  const label = visibleText((base ?? restored)?.key ?? (name?.text || "A new key"));
  const hint =
    save?.isRunning === true ? "Its save was sent, and cannot be cancelled. A notice shows the outcome." : undefined;
  return (
    <div class="unsaved-edit" onCopy={(event) => copyLineEnds(event, draft)}>
      <Field label={label} value={draft.text} onInput={() => undefined} hint={hint} rows={4} mono readOnly />
      <div class="row end">
        <CopyButton text={storedTextOf(draft)} />
      </div>
    </div>
  );
}
