/**
 * @module
 * The dialogs that create, change, invalidate and delete a cache group.
 */

import type { VNode } from "preact";
import { useState } from "preact/hooks";
import { BalsaError } from "../../../base/errors/balsa-error.ts";
import { type Api, useSession } from "../../api/index.ts";
import { Checkbox, Field, Select, visibleText } from "../../ui/index.ts";
import { Change, type Changes } from "./change.tsx";
import { formOf, type Group, type GroupForm, isProgramGroup, settingsOf } from "./model/group-form.ts";
import { segmentOf } from "./model/paths.ts";

export interface GroupProps {
  readonly changes: Changes;
  readonly group: Group;
}

interface FieldsProps {
  readonly form: GroupForm;
  readonly set: (fields: Partial<GroupForm>) => void;
}

const sources = [
  ["store", "The store"],
  ["origin", "An HTTP server"],
] as const;

const scopes = [
  ["key", "One key"],
  ["all", "All keys"],
] as const;

function pathOf(name: string): string {
  return `/cache/${segmentOf(name)}`;
}

/** Reads a group before it is written. A failure here has changed nothing. */
async function loadGroup(api: Api, name: string): Promise<Group | undefined> {
  const { groups } = await api.get<{ groups: readonly Group[] }>("/cache").catch((error: unknown) => {
    throw error instanceof BalsaError ? new BalsaError(error.code, error.message, "not-applied") : error;
  });
  return groups.find((group) => group.name === name);
}

/** Without a group, it creates one. */
export function EditGroup({ changes, group }: { readonly changes: Changes; readonly group?: Group }): VNode {
  const { api } = useSession();
  const [form, setForm] = useState(formOf(group));
  const set = (fields: Partial<GroupForm>): void => setForm((last) => ({ ...last, ...fields }));
  const isNew = group === undefined;
  const name = group?.name ?? form.name.trim();
  const run = async (): Promise<string> => {
    const body = settingsOf(form, group);
    // The same request would replace an existing group.
    if (isNew && (await loadGroup(api, name)) !== undefined)
      throw new Error("A group has this name already. Edit that one, or choose another name.");
    await api.json("PUT", pathOf(name), { body });
    return `The group ${visibleText(name)} was ${isNew ? "created" : "changed"}.`;
  };
  const title = isNew ? "Create a cache group" : `Edit the group ${visibleText(name)}`;
  return (
    <Change changes={changes} title={title} action={isNew ? "Create" : "Save"} disabled={name === ""} run={run}>
      {isNew ? (
        <Field label="Name" value={form.name} onInput={(text) => set({ name: text })} required />
      ) : (
        <p>Saving empties the group on all nodes.</p>
      )}
      <div class="pair">
        <Select label="Source" value={form.kind} options={sources} onChange={(kind) => set({ kind })} />
        <Field label="Memory limit per node" value={form.size} onInput={(size) => set({ size })} placeholder="64 MiB" />
      </div>
      {form.kind === "store" ? (
        <Field
          label="Prefix"
          value={form.prefix}
          onInput={(prefix) => set({ prefix })}
          hint="An empty prefix means all keys. What you type is literal, without escapes."
          mono
        />
      ) : (
        <OriginFields form={form} set={set} />
      )}
    </Change>
  );
}

function OriginFields({ form, set }: FieldsProps): VNode {
  const hint = (
    <>
      It ends in a slash. Every node must allow it with <code>--cache-origin</code>.
    </>
  );
  return (
    <>
      <Field label="URL" value={form.url} onInput={(url) => set({ url })} hint={hint} mono required />
      <div class="pair">
        <Field
          label="Time to live"
          value={form.ttl}
          onInput={(ttl) => set({ ttl })}
          placeholder="Until invalidated"
          hint="Such as 30s or 1h."
        />
        <Field
          label="Stale while revalidate"
          value={form.staleWhileRevalidate}
          onInput={(staleWhileRevalidate) => set({ staleWhileRevalidate })}
          placeholder="Not at all"
        />
      </div>
      <Field label="Load timeout" value={form.timeout} onInput={(timeout) => set({ timeout })} placeholder="5s" />
      <Checkbox
        label="Follow Cache-Control"
        checked={form.followCacheControl}
        onChange={(followCacheControl) => set({ followCacheControl })}
      />
      <Checkbox
        label="Pass on Content-Type"
        checked={form.passContentType}
        onChange={(passContentType) => set({ passContentType })}
      />
    </>
  );
}

export function Invalidate({ changes, group }: GroupProps): VNode {
  const { api, identity } = useSession();
  const isStore = group.source.store !== undefined;
  const [scope, setScope] = useState<"key" | "all">(isStore ? "all" : "key");
  const [key, setKey] = useState("");
  const name = visibleText(group.name);
  const invalidateKey = async (): Promise<string> => {
    await api.json("DELETE", `/_geecache/${segmentOf(group.name)}/${segmentOf(key)}`);
    return `The key ${visibleText(key)} of ${name} was invalidated on all nodes.`;
  };
  // Writing a group's settings empties it. They are read again, since they may have changed while the dialog was open.
  const invalidateAll = async (): Promise<string> => {
    const current = await loadGroup(api, group.name);
    if (current === undefined) throw new BalsaError("NO_SUCH_GROUP", "the group was deleted");
    await api.json("PUT", pathOf(group.name), { body: settingsOf(formOf(current), current) });
    return `The group ${name} was emptied.`;
  };
  const run = scope === "key" ? invalidateKey : invalidateAll;
  return (
    <Change changes={changes} title={`Invalidate values of ${name}?`} action="Invalidate" danger run={run}>
      {identity.admin && !isStore && !isProgramGroup(group) && (
        <Select label="Scope" value={scope} options={scopes} onChange={setScope} />
      )}
      {scope === "key" ? (
        <Field label="Key" value={key} onInput={setKey} hint="The next read loads it from the source." mono required />
      ) : (
        <p>
          All nodes drop the group's values, and load them from the source again.
          {isStore && " This only frees memory: a group over the store follows every write by itself."}
        </p>
      )}
    </Change>
  );
}

export function DeleteGroup({ changes, group }: GroupProps): VNode {
  const { api } = useSession();
  const name = visibleText(group.name);
  const run = async (): Promise<string> => {
    await api.json("DELETE", pathOf(group.name));
    return `The group ${name} was deleted.`;
  };
  return (
    <Change changes={changes} title={`Delete the group ${name}?`} action="Delete" danger run={run}>
      <p>Reads from this group then fail on all nodes. Its source is not changed.</p>
    </Change>
  );
}
