/**
 * @module
 * The changes of a key, newest first, with the lines that each one changed.
 */

import type { VNode } from "preact";
import { useRef, useState } from "preact/hooks";
import type { Item } from "../../../client/api/item.ts";
import { describeAge } from "../../../client/inspect/age.ts";
import { type Polled, useSession } from "../../api/index.ts";
import { Badge, Button, Card, type Column, Table, Viewer, WhenLoaded } from "../../ui/index.ts";
import { changeTones } from "./changes.tsx";
import { BriefDiff, DiffView } from "./diff-view.tsx";
import { type Live, useLiveLoad } from "./live.ts";
import { type HistoryRow, type KeyHistory, readKeyHistory } from "./model/history.ts";
import { ValuePreview, ValueView } from "./value-view.tsx";

export interface LiveHistory {
  readonly polled: Polled<KeyHistory>;
  readonly showOlder: () => void;
}

interface HistoryProps extends LiveHistory {
  /** The key as it is shown; undefined if it is absent. */
  readonly current: Item | undefined;
  /** Opens the editor with a version, to replace `base`. Undefined if that is not possible now. */
  readonly onRestore: ((version: Item, base: Item | undefined) => void) | undefined;
}

export function useHistory(key: Uint8Array, live: Live): LiveHistory {
  const { client } = useSession();
  const pages = useRef(1);
  const trigger = { state: live.state, count: live.counts.key };
  const polled = useLiveLoad((options) => readKeyHistory(client, key, pages.current, options), trigger, []);
  const showOlder = (): void => {
    pages.current++;
    polled.refresh();
  };
  return { polled, showOlder };
}

export function HistoryCard({ polled, showOlder, current, onRestore }: HistoryProps): VNode {
  // The dialog covers the key, so an edit that arrives while it is open counts as unseen.
  const [shown, setShown] = useState<{ row: HistoryRow; base: Item | undefined }>();
  const restoreOf = ({ version }: HistoryRow, base: Item | undefined): (() => void) | undefined => {
    if (onRestore === undefined || version === undefined || version.modRevision === base?.modRevision) return undefined;
    return () => {
      setShown(undefined);
      onRestore(version, base);
    };
  };
  const actions = (row: HistoryRow): VNode => {
    const restore = restoreOf(row, current);
    const subject = row.kind === "deleted" ? `the value deleted at ${row.revision}` : `revision ${row.revision}`;
    return (
      <>
        {restore && (
          <Button small label={`Restore ${subject}`} onClick={restore}>
            Restore
          </Button>
        )}
        <Button small label={`View ${subject}`} onClick={() => setShown({ row, base: current })}>
          View
        </Button>
      </>
    );
  };
  const columns: Column<HistoryRow>[] = [
    { header: "Change", cell: (row) => <Summary row={row} /> },
    {
      header: "Lines",
      cell: (row) => (row.lines ? <BriefDiff {...row.lines} /> : <ValuePreview value={row.version?.value} />),
    },
    { header: "Actions", kind: "actions", cell: actions },
  ];
  return (
    <div class="history">
      <Card title="History">
        <WhenLoaded polled={polled}>
          {(history) => (
            <>
              {history.rows.length > 0 && (
                <Table label="History" columns={columns} rows={history.rows} keyOf={({ revision }) => revision} />
              )}
              <End history={history} showOlder={showOlder} />
            </>
          )}
        </WhenLoaded>
      </Card>
      {shown && (
        <Version row={shown.row} onRestore={restoreOf(shown.row, shown.base)} onClose={() => setShown(undefined)} />
      )}
    </div>
  );
}

function Summary({ row: { kind, revision, ageMs } }: { readonly row: HistoryRow }): VNode {
  return (
    <div class="change">
      <Badge tone={kind === "earlier" ? "neutral" : changeTones[kind]}>{kind}</Badge>{" "}
      <span class="small-text">revision {revision}</span>
      <p class="hint">{describeAge(ageMs)}</p>
    </div>
  );
}

function End({ history, showOlder }: { readonly history: KeyHistory; readonly showOlder: () => void }): VNode {
  const { rows, since, hasMore } = history;
  if (hasMore)
    return (
      <div class="row">
        <Button small onClick={showOlder}>
          Show older
        </Button>
      </div>
    );
  return (
    <p class="hint">
      {rows.length === 0 ? "No changes" : "These are all changes"}
      {since > 0 ? ` after revision ${since}. Older ones are compacted.` : "."}
    </p>
  );
}

interface VersionProps {
  readonly row: HistoryRow;
  readonly onRestore: (() => void) | undefined;
  readonly onClose: () => void;
}

function Version({ row: { kind, revision, version, lines }, onRestore, onClose }: VersionProps): VNode {
  return (
    <Viewer
      title={`${kind === "deleted" ? "Deleted" : `Version ${version?.version},`} at revision ${revision}`}
      actions={onRestore && <Button onClick={onRestore}>Restore in the editor</Button>}
      onClose={onClose}
    >
      {kind === "changed" && lines && <DiffView {...lines} label="Changed lines" />}
      {version && <ValueView item={version} label="Content of this version" />}
    </Viewer>
  );
}
