/**
 * @module
 * The dialogs that create, change, invalidate and delete a cache group.
 */

import type { VNode } from "preact";
import { useState } from "preact/hooks";
import { useSession } from "../../api/index.ts";
import { Checkbox, Facts, Field, KeyText, Select, visibleText } from "../../ui/index.ts";
import { type AdminChanges, ChangeButton } from "./change.tsx";
import {
  formOf,
  type GroupForm,
  isProgramGroup,
  type ListedCacheGroup,
  settingsOf,
  showsOptions,
} from "./model/group-form.ts";
import { cacheGroupPath, emptyGroup, GroupConflict, saveGroup } from "./model/group-writes.ts";
import { encodePathSegment } from "./model/paths.ts";

export interface GroupProps {
  readonly changes: AdminChanges;
  readonly group: ListedCacheGroup;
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

const labels = {
  "a group's name": "Name",
  bytesMax: "Memory limit per node",
  url: "URL",
  ttl: "Time to live",
  staleWhileRevalidate: "Stale while revalidate",
  timeout: "Load timeout",
};

/** Without a group, it creates one. */
export function EditGroup({
  changes,
  group,
}: {
  readonly changes: AdminChanges;
  readonly group?: ListedCacheGroup;
}): VNode {
  const { api } = useSession();
  const [form, setForm] = useState(formOf(group));
  const set = (fields: Partial<GroupForm>): void => setForm((last) => ({ ...last, ...fields }));
  const isNew = group === undefined;
  const name = group?.name ?? form.name.trim();
  const [conflict, setConflict] = useState<GroupConflict>();
  const [overwrites, setOverwrites] = useState(false);
  const run = async (): Promise<string> => {
    const base = conflict === undefined ? group : conflict.stored;
    try {
      await saveGroup(api, name, settingsOf(form, group), base);
    } catch (error) {
      if (error instanceof GroupConflict && !isNew) {
        setConflict(error);
        setOverwrites(false);
      }
      throw error;
    }
    return `The group ${visibleText(name)} was ${base === undefined ? "created" : "changed"}.`;
  };
  const disabled = name === "" || (conflict !== undefined && !overwrites);
  const title = isNew ? "Create a cache group" : `Edit the group ${visibleText(name)}`;
  return (
    <ChangeButton
      changes={changes}
      title={title}
      action={isNew ? "Create" : "Save"}
      disabled={disabled}
      labels={labels}
      lastingError={conflict}
      run={run}
    >
      {isNew ? (
        <Field label="Name" value={form.name} onInput={(text) => set({ name: text })} required />
      ) : (
        <p>Saving empties the group on all nodes.</p>
      )}
      <div class="pair">
        <Select label="Source" value={form.kind} options={sources} onChange={(kind) => set({ kind })} />
        <Field label="Memory limit per node" value={form.size} onInput={(size) => set({ size })} placeholder="64 MiB" />
      </div>
      <SourceField form={form} set={set} />
      {showsOptions(form, group) && <OptionFields form={form} set={set} />}
      {conflict?.stored !== undefined && (
        <section aria-label="Stored settings">
          <h3>Stored settings</h3>
          <Facts facts={factsOf(formOf(conflict.stored))} />
        </section>
      )}
      {conflict !== undefined && (
        <Checkbox
          label={conflict.stored === undefined ? "Create the group again" : "Overwrite the stored settings"}
          checked={overwrites}
          onChange={setOverwrites}
        />
      )}
    </ChangeButton>
  );
}

/** The fields that are filled in or checked. */
function factsOf(form: GroupForm): [string, VNode][] {
  const facts = [
    form.kind === "store" ? ["Prefix", form.prefix || "All keys"] : [labels.url, form.url],
    [labels.bytesMax, form.size],
    [labels.ttl, form.ttl],
    [labels.staleWhileRevalidate, form.staleWhileRevalidate],
    [labels.timeout, form.timeout],
    ["Follow Cache-Control", form.followCacheControl && "Yes"],
    ["Pass on Content-Type", form.passContentType && "Yes"],
  ] as const;
  return facts.flatMap(([label, text]) => (text ? [[label, <KeyText key={label} value={text} />]] : []));
}

function SourceField({ form, set }: FieldsProps): VNode {
  if (form.kind === "store")
    return (
      <Field
        label="Prefix"
        value={form.prefix}
        onInput={(prefix) => set({ prefix })}
        hint="An empty prefix means all keys. What you type is literal, without escapes."
        mono
      />
    );
  const hint = (
    <>
      It ends in a slash. Every node must allow it with <code>--cache-origin</code>.
    </>
  );
  return <Field label="URL" value={form.url} onInput={(url) => set({ url })} hint={hint} mono required />;
}

function OptionFields({ form, set }: FieldsProps): VNode {
  return (
    <>
      {form.kind === "store" && <p class="muted">The following settings do not apply to a group over the store.</p>}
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
    await api.json("DELETE", `/_geecache/${encodePathSegment(group.name)}/${encodePathSegment(key)}`);
    return `The key ${visibleText(key)} of ${name} was invalidated on all nodes.`;
  };
  const invalidateAll = async (): Promise<string> => {
    await emptyGroup(api, group.name);
    return `The group ${name} was emptied.`;
  };
  const run = scope === "key" ? invalidateKey : invalidateAll;
  return (
    <ChangeButton changes={changes} title={`Invalidate values of ${name}?`} action="Invalidate" danger run={run}>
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
    </ChangeButton>
  );
}

export function DeleteGroup({ changes, group }: GroupProps): VNode {
  const { api } = useSession();
  const name = visibleText(group.name);
  const run = async (): Promise<string> => {
    await api.json("DELETE", cacheGroupPath(group.name));
    return `The group ${name} was deleted.`;
  };
  return (
    <ChangeButton changes={changes} title={`Delete the group ${name}?`} action="Delete" danger run={run}>
      <p>Reads from this group then fail on all nodes. Its source is not changed.</p>
    </ChangeButton>
  );
}
