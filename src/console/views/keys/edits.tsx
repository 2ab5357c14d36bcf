/**
 * @module
 * Edits in progress, and their saves. Both outlast their component, so following a link loses neither the text nor the
 * outcome. They stay in memory, also when a token ends, until the user signs out.
 */

import { useEffect, useLayoutEffect, useState } from "preact/hooks";
import type { Item } from "../../../client/api/item.ts";
import { isSame } from "../../../client/inspect/key-bytes.ts";
import { isOutcomeUnknown } from "../../api/api.ts";
import { type ConsoleSession, mayRead, mayWrite, type SignedInUser, useSession } from "../../api/index.ts";
import { Notice, plural, showNotice } from "../../ui/index.ts";
import { type Draft, parseDraft } from "./model/draft.ts";
import { formatHex } from "./model/value-text.ts";
import { type KeyEdit, type Save, saveOrCompare } from "./model/writes.ts";
import { publishWrite } from "./own-writes.ts";
import { PendingNotice, SavedNotice, SavingNotice, UnsavedNotice } from "./save-notices.tsx";

export interface Edit {
  /** The key as the user saw it; undefined if it did not exist. */
  readonly base: Item | undefined;
  readonly draft: Draft;
  /** The earlier version that the draft started from. */
  readonly restored?: Item | undefined;
  /** The name of a new key. */
  readonly name?: Draft;
  /** The last attempt to save it. */
  readonly save?: Save;
}

export interface EditHandle {
  readonly edit: Edit | undefined;
  /** Undefined ends the edit. Does nothing while a save is in flight, so its outcome never meets another draft. */
  readonly setEdit: (edit: Edit | undefined) => void;
  readonly save: (edit: Edit, write: KeyEdit) => void;
}

/** The component that shows an edit. */
interface View {
  readonly render: () => void;
  readonly onSaved: (key: Uint8Array) => void;
}

const newKeyId = "new";

class Edits {
  readonly byId = new Map<string, Edit>();
  readonly views = new Map<string, View>();
  /** Called after any edit has changed. */
  readonly listeners = new Set<() => void>();
  readonly savesInFlight = new Set<Promise<void>>();

  isSaving(id: string): boolean {
    return this.byId.get(id)?.save?.isRunning === true;
  }

  set(id: string, edit: Edit | undefined): void {
    if (edit === undefined) this.byId.delete(id);
    else this.byId.set(id, edit);
    this.views.get(id)?.render();
    for (const listener of this.listeners) listener();
    this.updateNotice(id);
  }

  /** An edit is shown by its editor, or else by a notice. */
  updateNotice(id: string): void {
    const edit = this.views.has(id) ? undefined : this.byId.get(id);
    const failed = edit?.save && <UnsavedNotice save={edit.save} isNew={id === newKeyId} hasEdit />;
    showNotice(`edit ${id}`, failed ?? (edit && <PendingNotice name={(edit.base ?? edit.restored)?.key} />));
  }

  /** An edit without a change ends with its editor, so that a return shows the key as it is then. */
  leave(id: string): void {
    this.views.delete(id);
    const edit = this.byId.get(id);
    this.set(id, edit && isUnsaved(edit) ? edit : undefined);
  }

  /** A save in flight goes on, and a notice shows its outcome. */
  discard(id: string): void {
    const save = this.byId.get(id)?.save;
    this.set(id, undefined);
    if (save?.isRunning === true) showNotice(outcomeIdOf(save.key), <SavingNotice name={save.key} />);
  }

  async save(session: ConsoleSession, id: string, edit: Edit, write: KeyEdit): Promise<void> {
    if (this.isSaving(id)) return;
    const { key } = write;
    const running: Save = { key, isRunning: true, conflict: conflictOf(edit, key) };
    showNotice(outcomeIdOf(key), undefined);
    this.set(id, { ...edit, save: running });
    const failure = await saveOrCompare(session, write).then(
      (conflict) => conflict && { conflict },
      (error: unknown) => ({ error }),
    );
    publishWrite({ key, keysAdded: failure === undefined && write.base === undefined ? 1 : 0 });
    const save = failure && { ...running, isRunning: false, ...failure };
    const isDiscarded = this.byId.get(id)?.save !== running;
    if (!isDiscarded) this.set(id, save && { ...edit, save });
    if (save === undefined) {
      showNotice(outcomeIdOf(key), <SavedNotice name={key} />, { isBrief: true });
      if (!isDiscarded) this.views.get(id)?.onSaved(key);
    } else if (isDiscarded) showNotice(outcomeIdOf(key), <UnsavedNotice save={save} isNew={false} hasEdit={false} />);
  }
}

const edits = new Edits();

function outcomeIdOf(key: Uint8Array): string {
  return `outcome ${formatHex(key)}`;
}

/** The conflict of the last save, unless the user has changed the name since. */
export function conflictOf({ save }: Edit, key: Uint8Array): Save["conflict"] {
  return save !== undefined && isSame(save.key, key) ? save.conflict : undefined;
}

/** A rejection was about the text that was sent. A conflict or an unknown outcome still matters after a change. */
function withoutRejection(edit: Edit): Edit {
  const { save, ...rest } = edit;
  if (save?.error === undefined || isOutcomeUnknown(save.error)) return edit;
  return save.conflict === undefined ? rest : { ...rest, save: { ...save, error: undefined } };
}

/** The key as the user last saw it, which a save replaces. */
export function replacedOf(edit: Edit, key: Uint8Array): Item | undefined {
  const conflict = conflictOf(edit, key);
  return conflict === undefined ? edit.base : conflict.stored;
}

/** The edit of a key, or of a new key if that is undefined. `onSaved` is called only while the component is mounted. */
export function useEdit(key: Uint8Array | undefined, onSaved: View["onSaved"]): EditHandle {
  const session = useSession();
  const id = key === undefined ? newKeyId : formatHex(key);
  const [, setRound] = useState({});
  const render = (): void => setRound({});
  useLayoutEffect(() => void edits.views.set(id, { render, onSaved }));
  useLayoutEffect(() => {
    edits.updateNotice(id);
    return () => edits.leave(id);
  }, [id]);
  return {
    edit: edits.byId.get(id),
    setEdit: (edit) => (edits.isSaving(id) ? render() : edits.set(id, edit && withoutRejection(edit))),
    save: (edit, write) => {
      const saving = edits.save(session, id, edit, write).finally(() => edits.savesInFlight.delete(saving));
      edits.savesInFlight.add(saving);
    },
  };
}

/** Resolves once the saves that are in flight now have their outcomes. */
export async function savesEnded(): Promise<void> {
  await Promise.all(edits.savesInFlight);
}

/** The edits that have text to lose, by their ids. */
export function unsavedEdits(): (readonly [id: string, edit: Edit])[] {
  return [...edits.byId].filter(([, edit]) => isUnsaved(edit));
}

export function useUnsavedEdits(): ReturnType<typeof unsavedEdits> {
  const [, setRound] = useState({});
  useLayoutEffect(() => {
    const render = (): void => setRound({});
    edits.listeners.add(render);
    return () => void edits.listeners.delete(render);
  }, []);
  return unsavedEdits();
}

export function discardEdits(): void {
  for (const id of edits.byId.keys()) edits.discard(id);
}

/** Continues the edits after a sign-in. An edit holds stored values, so it ends unless this token may see them. */
export function resumeEdits(identity: SignedInUser): void {
  const lost = unsavedEdits().filter(([, edit]) => !mayResume(identity, edit));
  for (const [id, edit] of edits.byId) {
    if (mayResume(identity, edit)) edits.updateNotice(id);
    else edits.discard(id);
  }
  if (lost.length === 0) return;
  showNotice(
    "discarded edits",
    <Notice tone="warn" title={`Discarded ${plural(lost.length, "unsaved edit")}`}>
      This token lacks the permission to continue.
    </Notice>,
  );
}

function mayResume(identity: SignedInUser, { base, restored, save }: Edit): boolean {
  const stored = base ?? restored ?? save?.conflict?.stored;
  if (stored === undefined) return identity.write.length > 0;
  return mayRead(identity, stored.key) && mayWrite(identity, stored.key);
}

/** Makes the browser ask before it discards an edit, in whichever view. */
export function useEditGuard(): void {
  useEffect(() => {
    const ask = (event: Event): void => {
      if (unsavedEdits().length > 0) event.preventDefault();
    };
    addEventListener("beforeunload", ask);
    return () => removeEventListener("beforeunload", ask);
  }, []);
}

function isUnsaved({ base, draft, name, save }: Edit): boolean {
  if (save !== undefined) return true;
  if (base === undefined) return draft.text !== "" || name !== undefined;
  const parsed = parseDraft(draft);
  return "problem" in parsed || !isSame(parsed.bytes, base.value);
}
