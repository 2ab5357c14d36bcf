/**
 * @module
 * The open key: its metadata, its value or the editor, and its history.
 */

import type { VNode } from "preact";
import { useRef, useState } from "preact/hooks";
import type { Item } from "../../../client/api/item.ts";
import { isSame } from "../../../client/inspect/key-bytes.ts";
import { mayRead, mayWrite, type Polled, useSession } from "../../api/index.ts";
import { Button, Confirm, Empty, Facts, Forbidden, formatTime, KeyText, Loaded, navigate } from "../../ui/index.ts";
import { Editor } from "./editor.tsx";
import { useEdit } from "./edits.ts";
import { HistoryCard } from "./history.tsx";
import { type Live, useLiveLoad } from "./live.ts";
import { draftOf } from "./model/draft.ts";
import { type History, readHistory, readItem } from "./model/history.ts";
import { type KeysRoute, keysHref } from "./model/keys-route.ts";
import { hexOf } from "./model/value-text.ts";
import { deleteKey } from "./model/writes.ts";
import { Panel } from "./panel.tsx";
import { ValueView } from "./value-view.tsx";

interface KeyPanelProps {
  readonly name: Uint8Array;
  readonly route: KeysRoute;
  readonly live: Live;
}

interface KeyState {
  /** Undefined if the key does not exist. */
  readonly item: Item | undefined;
  /** Stays when the key is deleted, so that it can be restored. */
  readonly history: History | undefined;
}

const versionsStep = 5;

export function KeyPanel(props: KeyPanelProps): VNode {
  if (mayRead(useSession().identity, props.name)) return <ReadableKey {...props} />;
  return (
    <Panel title={<KeyText value={props.name} />}>
      <Forbidden needs="permission to read this key" />
    </Panel>
  );
}

function ReadableKey({ name, route, live }: KeyPanelProps): VNode {
  const { client, identity } = useSession();
  // A save discards the loaded state, so that the next edit cannot start from the old value.
  const [saves, setSaves] = useState(0);
  const { polled, showOlder } = useKeyState(name, live, saves);
  const { item, history } = polled.data ?? {};
  const [edit, setEdit] = useEdit(hexOf(name));
  const [deleting, setDeleting] = useState<Item>();
  const mayEdit = edit === undefined && mayWrite(identity, name);
  const startEdit = ({ value }: Item): void => setEdit({ base: item, draft: draftOf(value) });
  const onSaved = (): void => {
    setEdit(undefined);
    setSaves(saves + 1);
    live.reload();
  };
  const remove = async (head: Item): Promise<void> => {
    await deleteKey(client, head).finally(live.reload);
    navigate(keysHref({ ...route, key: undefined }));
  };
  const actions = mayEdit && item !== undefined && (
    <>
      <Button onClick={() => startEdit(item)}>Edit</Button>
      <Button kind="danger" onClick={() => setDeleting(item)}>
        Delete
      </Button>
    </>
  );
  const missing = <Empty title={history === undefined ? "This key does not exist" : "This key was deleted"} />;
  return (
    <>
      <Panel title={<KeyText value={name} />} actions={actions} focusOn={edit === undefined}>
        <Loaded polled={polled}>
          {() => (
            <>
              {item !== undefined && <Metadata item={item} />}
              {edit === undefined && (item === undefined ? missing : <ValueView item={item} label="Content" />)}
            </>
          )}
        </Loaded>
        {edit !== undefined && <Editor name={{ bytes: name }} edit={edit} onEdit={setEdit} onSaved={onSaved} />}
      </Panel>
      {history !== undefined && (
        <HistoryCard history={history} onMore={showOlder} onRestore={mayEdit ? startEdit : undefined} />
      )}
      {deleting !== undefined && (
        <Confirm
          title="Delete this key?"
          action="Delete"
          danger
          onConfirm={() => remove(deleting)}
          onClose={() => setDeleting(undefined)}
        >
          <p>
            <KeyText value={name} max={300} /> is deleted on all nodes, unless it has changed since revision{" "}
            {deleting.modRevision}.
          </p>
        </Confirm>
      )}
    </>
  );
}

function useKeyState(name: Uint8Array, live: Live, saves: number): { polled: Polled<KeyState>; showOlder: () => void } {
  const { client } = useSession();
  const loaded = useRef<{ count: number; history?: History }>({ count: versionsStep }).current;
  const polled = useLiveLoad<KeyState>(
    async (options) => {
      const read = await readItem(client, name, options);
      const items = loaded.history?.items ?? [];
      const same = items.find(({ modRevision }) => modRevision === read?.modRevision);
      // A cluster that was bootstrapped again uses the same revisions for other values.
      const isOtherCluster = same !== undefined && read !== undefined && !isSame(same.value, read.value);
      const known = isOtherCluster ? [] : items;
      // An unchanged value stays the same object, so it is not rendered again.
      const item = read && same && !isOtherCluster ? { ...read, value: same.value } : read;
      const newest = item ?? known[0];
      if (newest !== undefined)
        loaded.history = await readHistory(client, newest, { count: loaded.count, known, signal: options.signal });
      return { item, history: loaded.history };
    },
    { state: live.state, count: live.counts.key },
    [saves],
  );
  const showOlder = (): void => {
    loaded.count += 2 * versionsStep;
    polled.refresh();
  };
  return { polled, showOlder };
}

function Metadata({ item }: { readonly item: Item }): VNode {
  const facts: [string, string | number][] = [
    ["Version", item.version],
    ["Revision", item.modRevision],
    ["First revision", item.createRevision],
  ];
  if (item.lease !== null) facts.push(["Lease", item.lease]);
  if (item.expires !== undefined) facts.push(["Expires", formatTime(item.expires.getTime())]);
  return <Facts facts={facts} />;
}
