/**
 * @module
 * The open key: its metadata, its value or the editor, and its history.
 */

import type { ComponentChildren, VNode } from "preact";
import { useRef, useState } from "preact/hooks";
import type { Item, KeyHead } from "../../../client/api/item.ts";
import { isSame } from "../../../client/inspect/key-bytes.ts";
import { balsaCodeOf, mayRead, mayWrite, type Polled, useIsMounted, usePoll, useSession } from "../../api/index.ts";
import {
  Button,
  Confirm,
  Empty,
  Facts,
  Forbidden,
  formatDuration,
  formatTime,
  hrefOf,
  KeyText,
  navigate,
  WhenLoaded,
} from "../../ui/index.ts";
import { Editor } from "./editor.tsx";
import { useEdit } from "./edits.tsx";
import { HistoryCard, useHistory } from "./history.tsx";
import { type Live, useLiveLoad } from "./live.ts";
import { draftOf } from "./model/draft.ts";
import { readItem } from "./model/history.ts";
import { type KeysRoute, keysHref } from "./model/keys-route.ts";
import { deleteUnchangedKey } from "./model/writes.ts";
import { publishWrite } from "./own-writes.ts";
import { Panel } from "./panel.tsx";
import { ValueView } from "./value-view.tsx";

interface KeyPanelProps {
  readonly name: Uint8Array;
  readonly route: KeysRoute;
  readonly live: Live;
}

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
  const polled = useItem(name, live, saves);
  const item = polled.data?.item;
  const history = useHistory(name, live);
  const { edit, setEdit, save } = useEdit(name, () => setSaves(saves + 1));
  const [deleting, setDeleting] = useState<Item>();
  const isMounted = useIsMounted();
  const mayEdit = edit === undefined && polled.data !== undefined && mayWrite(identity, name);
  const restore = (restored: Item, base: Item | undefined): void =>
    setEdit({ base, restored, draft: draftOf(restored.value) });
  const remove = async (head: Item): Promise<string> => {
    let keysAdded = 0;
    try {
      await deleteUnchangedKey(client, head);
      keysAdded = -1;
    } finally {
      publishWrite({ key: name, keysAdded });
    }
    if (isMounted()) navigate(keysHref({ ...route, key: undefined }));
    return "The key was deleted.";
  };
  const actions = mayEdit && item !== undefined && (
    <>
      <Button onClick={() => setEdit({ base: item, draft: draftOf(item.value) })}>Edit</Button>
      <Button kind="danger" onClick={() => setDeleting(item)}>
        Delete
      </Button>
    </>
  );
  const missing = <Empty title={history.polled.data?.rows[0] ? "This key was deleted" : "This key does not exist"} />;
  return (
    <>
      <Panel title={<KeyText value={name} />} actions={actions} focusOn={edit === undefined}>
        <WhenLoaded polled={polled}>
          {() => (
            <>
              {item !== undefined && <Metadata item={item} />}
              {edit === undefined && (item === undefined ? missing : <ValueView item={item} label="Content" />)}
            </>
          )}
        </WhenLoaded>
        {edit && <Editor name={{ bytes: name }} current={polled.data} edit={edit} onEdit={setEdit} onSave={save} />}
      </Panel>
      <HistoryCard {...history} current={item} onRestore={mayEdit ? restore : undefined} />
      {deleting !== undefined && (
        <Confirm
          title="Delete this key?"
          subject={
            <>
              Delete <KeyText value={name} max={120} />
            </>
          }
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

/** `item` is undefined if the key does not exist. */
function useItem(name: Uint8Array, live: Live, saves: number): Polled<{ item: Item | undefined }> {
  const { client } = useSession();
  const last = useRef<Uint8Array>(undefined);
  return useLiveLoad(
    async (options) => {
      const read = await readItem(client, name, options);
      if (read === undefined) return { item: undefined };
      // An unchanged value stays the same object, so it is not rendered again.
      if (last.current === undefined || !isSame(last.current, read.value)) last.current = read.value;
      return { item: { ...read, value: last.current } };
    },
    { state: live.state, count: live.counts.key },
    [saves],
  );
}

/** A keep-alive is no change of the key, so the watch does not report it. */
const leasePollMs = 1_000;

/** A key's version, revisions, and lease or expiry. */
function Metadata({ item }: { readonly item: KeyHead }): VNode {
  const { lease, expires } = item;
  const facts: [string, ComponentChildren][] = [
    ["Version", item.version],
    ["Revision", item.modRevision],
    ["First revision", item.createRevision],
  ];
  if (lease !== null)
    facts.push(
      [
        "Lease",
        <a key="lease" href={hrefOf("/coordination/leases", { name: lease })}>
          {lease}
        </a>,
      ],
      ["Remaining", <Remaining key={lease} id={lease} />],
    );
  if (expires !== undefined) facts.push(["Expires", formatTime(expires.getTime())]);
  return <Facts facts={facts} />;
}

function Remaining({ id }: { readonly id: string }): VNode {
  const { client } = useSession();
  // A forbidden request is not repeated. The lease has a key that the token may not read.
  const [isForbidden, setForbidden] = useState(false);
  const load = async (signal: AbortSignal): Promise<string> => {
    if (isForbidden) return "not allowed with this token";
    try {
      const { remainingMs, ttlMs } = await client.leases.get(id, { signal });
      return `${formatDuration(remainingMs)} of ${formatDuration(ttlMs)}`;
    } catch (cause) {
      if (balsaCodeOf(cause) === "FORBIDDEN") setForbidden(true);
      return balsaCodeOf(cause) === "LEASE_NOT_FOUND" ? "ended" : "unknown";
    }
  };
  return <>{usePoll(load, leasePollMs, [isForbidden]).data ?? "…"}</>;
}
