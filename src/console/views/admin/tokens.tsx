/**
 * @module
 * Lists and revokes tokens.
 */

import type { VNode } from "preact";
import { useState } from "preact/hooks";
import type { TokenInfo } from "../../../client/api/tokens.ts";
import { bytesIn } from "../../../client/support/bytes.ts";
import { useIsMounted, useNow, usePoll, useSession } from "../../api/index.ts";
import {
  Badge,
  Button,
  Card,
  type Column,
  Empty,
  formatRelative,
  formatTime,
  KeyText,
  Notice,
  Table,
  visibleText,
  WhenLoaded,
} from "../../ui/index.ts";
import { type AdminChanges, ChangeButton, useChanges } from "./change.tsx";
import { encodePathSegment } from "./model/paths.ts";
import { isExpired, isLastAdmin } from "./model/token-form.ts";
import { CreateToken, type NewToken, Secret } from "./new-token.tsx";

const descriptions = {
  off: "This node does not check tokens. It does once it starts with --tokens.",
  accepted: "This node checks tokens, but also serves requests that have none.",
  required: "This node serves only requests that have a valid token.",
} as const;

export function TokensSection(): VNode {
  const { api, identity } = useSession();
  const polled = usePoll((signal) => api.get<{ tokens: readonly TokenInfo[] }>("/token", signal), 5_000);
  const changes = useChanges(polled.refresh);
  const [[created], setCreated] = useState<readonly NewToken[]>([]);
  const isMounted = useIsMounted();
  const onCreated = (token: NewToken): boolean => {
    setCreated((unseen) => [...unseen, token]);
    return isMounted();
  };
  const create = (): void => changes.open(<CreateToken changes={changes} onCreated={onCreated} />);
  return (
    <Card
      title="Tokens"
      description={descriptions[identity.mode]}
      actions={<Button onClick={create}>Create token</Button>}
    >
      {changes.view}
      {/* After the form has closed, so that the focus returns to the button. */}
      {created !== undefined && !changes.hasDialog && (
        <Secret
          key={created.name}
          created={created}
          onClose={() => setCreated((unseen) => unseen.filter((each) => each !== created))}
        />
      )}
      <WhenLoaded polled={polled}>{({ tokens }) => <TokenTable changes={changes} tokens={tokens} />}</WhenLoaded>
    </Card>
  );
}

interface TableProps {
  readonly changes: AdminChanges;
  readonly tokens: readonly TokenInfo[];
}

function TokenTable({ changes, tokens }: TableProps): VNode {
  const { identity } = useSession();
  const nowMs = useNow();
  const revoke = (token: TokenInfo): void => changes.open(<Revoke changes={changes} tokens={tokens} token={token} />);
  const columns: readonly Column<TokenInfo>[] = [
    {
      header: "Name",
      cell: (token) => (
        <span class="row">
          <strong class="name">
            <KeyText value={token.name} />
          </strong>
          {token.name === identity.name && <Badge tone="info">Yours</Badge>}
          {isExpired(token, nowMs) && <Badge tone="bad">Expired</Badge>}
        </span>
      ),
    },
    { header: "Permissions", cell: (token) => <Permissions token={token} /> },
    { header: "Expires", optional: true, cell: ({ expiresAt }) => <Expiry expiresAt={expiresAt} nowMs={nowMs} /> },
    {
      header: "Actions",
      kind: "actions",
      cell: (token) => (
        <Button small kind="danger" label={`Revoke ${visibleText(token.name)}`} onClick={() => revoke(token)}>
          Revoke
        </Button>
      ),
    },
  ];
  const empty = <Empty title="No tokens">Create one for each program, with only the permissions that it needs.</Empty>;
  return <Table label="Tokens" columns={columns} rows={tokens} keyOf={({ name }) => name} empty={empty} />;
}

function Expiry({ expiresAt, nowMs }: { readonly expiresAt: string | null; readonly nowMs: number }): VNode {
  if (expiresAt === null) return <span class="muted">Never</span>;
  const atMs = Date.parse(expiresAt);
  return (
    <time class="nowrap" dateTime={expiresAt} title={formatTime(atMs)}>
      {formatRelative(atMs, nowMs)}
    </time>
  );
}

function Permissions({ token: { admin, observe, read, write } }: { readonly token: TokenInfo }): VNode {
  if (admin) return <Badge tone="accent">Admin</Badge>;
  if (!observe && read.length + write.length === 0) return <span class="muted">None</span>;
  return (
    <div class="permissions">
      {observe && <Badge>Observe</Badge>}
      <Prefixes name="Read" prefixes={read} />
      <Prefixes name="Write" prefixes={write} />
    </div>
  );
}

function Prefixes({ name, prefixes }: { readonly name: string; readonly prefixes: TokenInfo["read"] }): VNode | null {
  if (prefixes.length === 0) return null;
  const each = (prefix: TokenInfo["read"][number]): VNode => (
    <code>
      <KeyText value={typeof prefix === "string" ? prefix : (bytesIn(prefix, "prefix") ?? "")} max={200} />
    </code>
  );
  return (
    <span class="row">
      <span class="muted">{name}</span>
      {prefixes.includes("") ? "all keys" : prefixes.map(each)}
    </span>
  );
}

function Revoke({ changes, tokens, token }: TableProps & { readonly token: TokenInfo }): VNode {
  const { api, identity } = useSession();
  const name = visibleText(token.name);
  const run = async (): Promise<string> => {
    await api.json("DELETE", `/token/${encodePathSegment(token.name)}`);
    return `The token ${name} was revoked.`;
  };
  return (
    <ChangeButton changes={changes} title={`Revoke the token ${name}?`} action="Revoke" danger run={run}>
      <p>Programs that use it lose their access, and their watches end. This cannot be undone.</p>
      {token.name === identity.name && (
        <Notice tone="warn" title="This is your own token">
          Revoking it signs you out.
        </Notice>
      )}
      {isLastAdmin(token, tokens, Date.now()) && (
        <Notice tone="warn" title="This is the last admin token">
          To get another, run <code>balsa token create</code> with <code>--data</code> on the machine of a node.
        </Notice>
      )}
    </ChangeButton>
  );
}
