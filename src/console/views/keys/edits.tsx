/**
 * @module
 * Edits in progress, and their saves. Both outlast their component, so following a link loses neither the text nor the
 * outcome. They stay in memory, and end with the token's session.
 */

import { useEffect, useLayoutEffect, useState } from "preact/hooks";
import type { Item } from "../../../client/api/item.ts";
import { isSame } from "../../../client/inspect/key-bytes.ts";
import { type Session, useSession } from "../../api/index.ts";
import { announce } from "../../ui/index.ts";
import { type Draft, parseDraft } from "./model/draft.ts";
import { hexOf } from "./model/value-text.ts";
import { type Save, saveOrCompare, type Write } from "./model/writes.ts";
import { SavedNotice, UnsavedNotice } from "./save-notices.tsx";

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
  readonly save: (edit: Edit, write: Write) => void;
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
  hasEnded = false;

  isSaving(id: string): boolean {
    return this.byId.get(id)?.save?.isRunning === true;
  }

  set(id: string, edit: Edit | undefined): void {
    if (edit === undefined) this.byId.delete(id);
    else this.byId.set(id, edit);
    this.views.get(id)?.render();
    this.updateNotice(id);
  }

  /** A save that has not succeeded is shown by its editor, or else by a notice. */
  updateNotice(id: string): void {
    const save = this.views.has(id) ? undefined : this.byId.get(id)?.save;
    announce(`edit ${id}`, save && <UnsavedNotice save={save} isNew={id === newKeyId} hasEdit={!this.hasEnded} />);
  }

  async save(session: Session, id: string, edit: Edit, write: Write): Promise<void> {
    if (this.isSaving(id)) return;
    const { key } = write;
    const savedId = `saved ${hexOf(key)}`;
    const update = (change: Partial<Save>): void =>
      this.set(id, { ...edit, save: { key, isRunning: false, conflict: conflictOf(edit, key), ...change } });
    announce(savedId, undefined);
    update({ isRunning: true });
    try {
      const conflict = await saveOrCompare(session, write);
      if (conflict !== undefined) return update({ conflict });
    } catch (error) {
      return update({ error });
    }
    this.set(id, undefined);
    announce(savedId, <SavedNotice name={key} />, { isBrief: true });
    this.views.get(id)?.onSaved(key);
  }
}

const editsByClient = new WeakMap<object, Edits>();

function editsOf(client: object): Edits {
  const edits = editsByClient.get(client) ?? new Edits();
  editsByClient.set(client, edits);
  return edits;
}

/** The conflict of the last save, unless the user has changed the name since. */
export function conflictOf({ save }: Edit, key: Uint8Array): Save["conflict"] {
  return save !== undefined && isSame(save.key, key) ? save.conflict : undefined;
}

/** The edit of a key, or of a new key if that is undefined. `onSaved` is called only while the component is mounted. */
export function useEdit(key: Uint8Array | undefined, onSaved: View["onSaved"]): EditHandle {
  const session = useSession();
  const edits = editsOf(session.client);
  const id = key === undefined ? newKeyId : hexOf(key);
  const [, setRound] = useState({});
  const render = (): void => setRound({});
  useLayoutEffect(() => void edits.views.set(id, { render, onSaved }));
  useLayoutEffect(() => {
    edits.updateNotice(id);
    return () => {
      edits.views.delete(id);
      edits.updateNotice(id);
    };
  }, [id]);
  return {
    edit: edits.byId.get(id),
    setEdit: (edit) => (edits.isSaving(id) ? render() : edits.set(id, edit)),
    save: (edit, write) => void edits.save(session, id, edit, write),
  };
}

/** Makes the browser ask before it discards an edit, in whichever view. The edits end when the component unmounts. */
export function useEditGuard(client: Session["client"]): void {
  useEffect(() => {
    const edits = editsOf(client);
    const ask = (event: Event): void => {
      if ([...edits.byId.values()].some(isUnsaved)) event.preventDefault();
    };
    addEventListener("beforeunload", ask);
    return () => {
      edits.hasEnded = true;
      removeEventListener("beforeunload", ask);
    };
  }, [client]);
}

function isUnsaved({ base, draft, name, save }: Edit): boolean {
  if (save !== undefined) return true;
  if (base === undefined) return draft.text !== "" || name !== undefined;
  const parsed = parseDraft(draft);
  return "problem" in parsed || !isSame(parsed.bytes, base.value);
}
