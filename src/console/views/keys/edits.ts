/**
 * @module
 * Edits in progress. They outlast their component, so following a link loses no text. They stay in memory, and end with
 * the token's session.
 */

import { useState } from "preact/hooks";
import type { Item } from "../../../client/api/item.ts";
import { useSession } from "../../api/index.ts";
import type { Draft } from "./model/draft.ts";

export interface Edit {
  /** The key as the user saw it; undefined if it did not exist. */
  readonly base: Item | undefined;
  readonly draft: Draft;
  /** The earlier version that the draft started from. */
  readonly restored?: Item | undefined;
  /** The name of a new key. */
  readonly name?: Draft;
}

const editsByClient = new WeakMap<object, Map<string, Edit>>();

/** Setting undefined ends the edit. */
export function useEdit(id: string): [Edit | undefined, (edit: Edit | undefined) => void] {
  const { client } = useSession();
  const edits = editsByClient.get(client) ?? new Map<string, Edit>();
  editsByClient.set(client, edits);
  const [, render] = useState({});
  const setEdit = (edit: Edit | undefined): void => {
    if (edit === undefined) edits.delete(id);
    else edits.set(id, edit);
    render({});
  };
  return [edits.get(id), setEdit];
}
