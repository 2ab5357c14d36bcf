/**
 * @module
 * Leases with their remaining time and their keys.
 */

import type { VNode } from "preact";
import { useState } from "preact/hooks";
import type { Lease } from "../../../client/api/leases.ts";
import { mayRead, mayWrite, useSession } from "../../api/index.ts";
import {
  Button,
  type Column,
  Confirm,
  Empty,
  Facts,
  Forbidden,
  formatCount,
  formatDuration,
  KeyText,
  plural,
  Table,
  WhenLoaded,
} from "../../ui/index.ts";
import { keysHref } from "../keys/model/keys-route.ts";
import { ListCard, type ListProps, NameLink, SubjectHeader, useLoad, usePaged } from "./listing.tsx";
import { type LeaseRow, loadAllLeases, loadLease, loadLeasesOfKeys } from "./model/leases.ts";

const keysShownMax = 200;

const columns: readonly Column<LeaseRow>[] = [
  { header: "Id", cell: ({ id }) => <NameLink section="leases" name={id} /> },
  { header: "Keys", cell: ({ keys }) => <FirstKey keys={keys} /> },
  { header: "Remaining", cell: (row) => row.keys && <Remaining {...row} /> },
  { header: "TTL", kind: "number", optional: true, cell: (row) => row.keys && formatDuration(row.ttlMs) },
];

export function LeaseList({ isPreview }: ListProps): VNode {
  const { api, identity } = useSession();
  // A position is a cursor of `GET /lease` or a key. The filter decides which, and a new one discards the positions.
  const paged = usePaged<LeaseRow, string | Uint8Array>(
    (reader, { from, ...request }) =>
      request.filter === "" && mayRead(identity, "")
        ? loadAllLeases(api, { ...request, from: from as string | undefined }, reader.signal)
        : loadLeasesOfKeys(reader, { ...request, from: from as Uint8Array | undefined }),
    isPreview,
  );
  return (
    <ListCard
      title="Leases"
      paged={paged}
      filter="Key starts with"
      previewOf={isPreview && "leases"}
      needs={identity.read.length === 0 && "read permission for some keys"}
      hint={
        mayRead(identity, "")
          ? "Locks, tasks and keys with a TTL each hold one."
          : "No key that this token may read has one."
      }
    >
      {(table) => <Table {...table} columns={columns} keyOf={({ id }) => id} />}
    </ListCard>
  );
}

function FirstKey({ keys }: { readonly keys: readonly Uint8Array[] | undefined }): VNode {
  if (keys === undefined) return <span class="muted">some that this token may not read</span>;
  if (keys[0] === undefined) return <span class="muted">none</span>;
  return (
    <>
      <KeyText value={keys[0]} max={80} />{" "}
      {keys.length > 1 && <span class="muted nowrap">and {formatCount(keys.length - 1)} more</span>}
    </>
  );
}

function Remaining({ remainingMs, ttlMs }: Lease): VNode {
  return (
    <span class="remaining nowrap">
      <span class="bar wide-only" aria-hidden="true">
        <span style={{ width: `${Math.min((100 * remainingMs) / ttlMs, 100)}%` }} />
      </span>
      {formatDuration(remainingMs)}
    </span>
  );
}

export function LeasePage({ id }: { readonly id: string }): VNode {
  const { client, identity } = useSession();
  const polled = useLoad(async (reader) => (await loadLease(reader, id)) ?? null);
  const [isAsking, setAsking] = useState(false);
  const keys = polled.data?.keys;
  const mayRevoke = identity.write.length > 0 && keys?.every((key) => mayWrite(identity, key));
  return (
    <>
      <SubjectHeader kind="Lease" name={id}>
        {mayRevoke && (
          <Button kind="danger" onClick={() => setAsking(true)}>
            Revoke
          </Button>
        )}
      </SubjectHeader>
      <WhenLoaded polled={polled}>
        {(lease) => {
          if (lease === null) return <Empty title="There is no such lease">It has expired, or was revoked.</Empty>;
          return lease.keys ? (
            <LeaseDetails {...lease} />
          ) : (
            <Forbidden needs="read permission for all keys of the lease" />
          );
        }}
      </WhenLoaded>
      {isAsking && (
        <Confirm
          title="Revoke this lease?"
          subject={
            <>
              Revoke the lease <KeyText value={id} />
            </>
          }
          action="Revoke"
          danger
          onConfirm={() => client.leases.revoke(id).then(polled.refresh)}
          onClose={() => setAsking(false)}
        >
          <p>
            This ends lease <KeyText value={id} /> and deletes its {plural(keys?.length ?? 0, "key")}. Its owner loses
            the locks and turns that it holds with them.
          </p>
        </Confirm>
      )}
    </>
  );
}

function LeaseDetails(lease: Lease): VNode {
  const { keys, ttlMs } = lease;
  const link = (key: Uint8Array): VNode => (
    <a href={keysHref({ key })}>
      <KeyText value={key} max={200} />
    </a>
  );
  return (
    <>
      <div class="card">
        <Facts
          facts={[
            ["Remaining", <Remaining key="remaining" {...lease} />],
            ["TTL", formatDuration(ttlMs)],
            ["Keys", formatCount(keys.length)],
          ]}
        />
      </div>
      <Table
        label="Keys of the lease"
        columns={[{ header: "Key", cell: link }]}
        rows={keys.slice(0, keysShownMax)}
        keyOf={(key) => key.join()}
        empty={<Empty title="This lease has no keys" />}
      />
      {keys.length > keysShownMax && <p class="muted">And {plural(keys.length - keysShownMax, "more key")}.</p>}
    </>
  );
}
