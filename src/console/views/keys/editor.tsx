/**
 * @module
 * Edits or creates a key by compare-and-set. A conflict keeps the user's text, and marks how it differs from the stored value.
 */

import type { ComponentChildren, RefObject, VNode } from "preact";
import { useLayoutEffect, useMemo, useRef, useState } from "preact/hooks";
import type { KeyHead } from "../../../client/api/item.ts";
import { isSame, parentFolderOf } from "../../../client/inspect/key-bytes.ts";
import { mayRead, mayWrite, useSession } from "../../api/index.ts";
import { Button, Checkbox, Field, KeyText, Notice, navigate, ProblemNotice, Select } from "../../ui/index.ts";
import { DiffView } from "./diff-view.tsx";
import { conflictOf, type Edit, type EditHandle, replacedOf, useEdit } from "./edits.tsx";
import { type Draft, draftAs, type Format, lineDraftOf, type Parsed, parseDraft, storedTextOf } from "./model/draft.ts";
import { type KeysRoute, keysHref } from "./model/keys-route.ts";
import { holdsJson, isJson } from "./model/value-text.ts";
import { isOutdated, type WriteConflict } from "./model/writes.ts";
import { Panel } from "./panel.tsx";
import { SavingNotice } from "./save-notices.tsx";
import { ValueView } from "./value-view.tsx";

interface EditorProps {
  readonly name: Parsed;
  readonly edit: Edit;
  /** The key as it is now; undefined until it has loaded, and for a new key. */
  readonly current?: { readonly item: KeyHead | undefined } | undefined;
  /** Called with undefined when the user cancels. */
  readonly onEdit: (edit: Edit | undefined) => void;
  readonly onSave: EditHandle["save"];
  /** Fields before the value. */
  readonly children?: ComponentChildren;
}

const formats: readonly (readonly [Format, string])[] = [
  ["text", "Text"],
  ["crlf", "Text with CR LF"],
  ["escaped", "Text with escapes"],
  ["hex", "Hex"],
];

const hints: Readonly<Record<Format, string | undefined>> = {
  text: undefined,
  crlf: "Line ends are stored as CR LF.",
  escaped: "\\\\ is a backslash, \\r a carriage return, and \\x1b one byte.",
  hex: "Two digits for each byte. Spaces and line ends are ignored.",
};

const blank: Edit = { base: undefined, draft: { format: "text", text: "" } };

export function NewKey({ route }: { readonly route: KeysRoute }): VNode {
  const { identity } = useSession();
  const { edit = blank, setEdit, save } = useEdit(undefined, (key) => open(key));
  const isBusy = edit.save?.isRunning === true;
  const [unreadable, setUnreadable] = useState<Uint8Array>();
  const start = [parentFolderOf(route.prefix), route.prefix, ...identity.write].find((each) =>
    mayWrite(identity, each),
  );
  const name = edit.name ?? lineDraftOf(start ?? route.prefix);
  const setName = (change: Partial<Draft>): void => setEdit({ ...edit, name: { ...name, ...change } });
  const close = (target: Partial<KeysRoute>): void => {
    setEdit(undefined);
    navigate(keysHref(target), { replace: true });
  };
  const open = (key: Uint8Array): void => {
    if (mayRead(identity, key)) return close({ key });
    setUnreadable(key);
  };
  const onEdit = (next: Edit | undefined): void => (next ? setEdit(next) : close({ ...route, isNew: false }));
  return (
    <Panel title="New key">
      {unreadable !== undefined && edit === blank && (
        <Notice tone="good" title="The key was created">
          Your token may not read <KeyText value={unreadable} max={120} />.
        </Notice>
      )}
      <Editor name={parseDraft(name)} edit={edit} onEdit={onEdit} onSave={save}>
        <div class="prefix-form">
          <Field label="Key" mono required readOnly={isBusy} value={name.text} onInput={(text) => setName({ text })} />
          <Checkbox
            label="With escapes (\xff)"
            disabled={isBusy}
            checked={name.format === "escaped"}
            onChange={(isEscaped) => setName({ format: isEscaped ? "escaped" : "text" })}
          />
        </div>
      </Editor>
    </Panel>
  );
}

export function Editor({ name, edit, current, onEdit, onSave, children }: EditorProps): VNode {
  const [invalid, setInvalid] = useState<{ edit: Edit; error: Error }>();
  const isBusy = edit.save?.isRunning === true;
  const conflict = "bytes" in name ? conflictOf(edit, name.bytes) : undefined;
  const form = useFocusedForm();
  const save = (base: KeyHead | undefined): void => {
    if ("problem" in name) return setInvalid({ edit, error: new Error(`Key: ${name.problem}`) });
    if ("problem" in parsed) return setInvalid({ edit, error: new Error(`Value: ${parsed.problem}`) });
    onSave(edit, { key: name.bytes, value: parsed.bytes, base });
  };
  const replaced = "bytes" in name ? replacedOf(edit, name.bytes) : edit.base;
  const parsed = useMemo(() => parseDraft(edit.draft), [edit.draft]);
  const typed = "bytes" in parsed ? parsed.bytes : undefined;
  const wasJson = useMemo(() => replaced !== undefined && holdsJson(replaced.value), [replaced]);
  const breaksJson = useMemo(() => wasJson && typed !== undefined && !holdsJson(typed), [wasJson, typed]);
  const onSubmit = (event: Event): void => {
    event.preventDefault();
    save(edit.base);
  };
  return (
    <form ref={form} class="stack" onSubmit={onSubmit} onKeyDown={moveToValue}>
      {children}
      {current !== undefined && !isBusy && <OutdatedNotice base={replaced} current={current.item} />}
      {edit.restored !== undefined && (
        <Notice title={`Restoring the value of revision ${edit.restored.modRevision}`}>
          Nothing is written until you save. {restoredLifetimeOf(edit.restored, replaced)}
        </Notice>
      )}
      <ValueField
        draft={edit.draft}
        isReadOnly={isBusy}
        checksJson={!wasJson}
        onChange={(draft) => onEdit({ ...edit, draft })}
      />
      {breaksJson && (
        <Notice tone="warn" title="This is not valid JSON">
          The stored value is JSON, so programs that parse it may fail.
        </Notice>
      )}
      {conflict !== undefined && <ConflictNotice conflict={conflict} base={edit.base} typed={typed} />}
      {(conflict ?? edit.restored) && replaced && typed && (
        <DiffView before={replaced.value} after={typed} label="What saving changes" />
      )}
      {conflict?.stored !== undefined && (
        <div class="value-view">
          <h3>Stored at revision {conflict.stored.modRevision}</h3>
          <ValueView item={conflict.stored} label="Stored content" />
        </div>
      )}
      <ProblemNotice error={invalid?.edit === edit ? invalid.error : edit.save?.error} isWrite />
      <div class="row end">
        <span class="muted small-text grow">{lifetimeNoteOf(replaced)}</span>
        <Button disabled={isBusy} onClick={() => onEdit(undefined)}>
          Cancel
        </Button>
        {conflict === undefined ? (
          <Button key="save" type="submit" kind="primary" busy={isBusy}>
            {breaksJson ? "Save anyway" : children === undefined ? "Save" : "Create"}
          </Button>
        ) : (
          <Button key="overwrite" kind="danger" busy={isBusy} onClick={() => save(conflict.stored)}>
            Save anyway
          </Button>
        )}
      </div>
      {edit.save?.isRunning === true && <SavingNotice name={edit.save.key} />}
    </form>
  );
}

/** The form takes the focus when it opens, and shows its top, which may be a notice. */
function useFocusedForm(): RefObject<HTMLFormElement | null> {
  const form = useRef<HTMLFormElement>(null);
  useLayoutEffect(() => {
    form.current?.querySelector<HTMLElement>("input, textarea")?.focus();
    form.current?.firstElementChild?.scrollIntoView({ block: "nearest" });
  }, []);
  return form;
}

/** Enter in a field of one line would submit the form before the value is typed. */
function moveToValue(event: KeyboardEvent): void {
  if (event.key !== "Enter" || event.isComposing || !(event.target instanceof HTMLInputElement)) return;
  event.preventDefault();
  event.target.form?.querySelector("textarea")?.focus();
}

function lifetimeNoteOf(base: KeyHead | undefined): string {
  if (base?.expires !== undefined) return "The key keeps its expiry.";
  return base === undefined || base.lease === null ? "" : "The key keeps its lease.";
}

/** Only the value is restored: the version's lease may have ended, and its expiry may have passed. */
function restoredLifetimeOf(version: KeyHead, replaced: KeyHead | undefined): string {
  if (lifetimeNoteOf(replaced) !== "") return "The key's present lease or expiry stays.";
  if (lifetimeNoteOf(version) === "") return "The key gets no lease or expiry.";
  return `That version's ${version.expires === undefined ? "lease" : "expiry"} is not restored: the key stays until it is deleted.`;
}

interface ValueFieldProps {
  readonly draft: Draft;
  readonly isReadOnly: boolean;
  /** Adds a hint to text that looks like a broken object or array. */
  readonly checksJson: boolean;
  readonly onChange: (draft: Draft) => void;
}

function ValueField({ draft, isReadOnly, checksJson, onChange }: ValueFieldProps): VNode {
  const [rejected, setRejected] = useState<{ draft: Draft; problem: string }>();
  const { format, text } = draft;
  const isBrokenJson = useMemo(
    () => checksJson && format !== "escaped" && /^\s*[[{]\s*["[{]/.test(text) && !isJson(text),
    [draft, checksJson],
  );
  const convert = (next: Format): void => {
    const parsed = parseDraft(draft);
    if ("problem" in parsed) return setRejected({ draft, problem: parsed.problem });
    // Between the two kinds of text, the user chooses the line ends. All other changes keep the bytes.
    const isLineEndChange = [format, next].every((each) => each === "text" || each === "crlf");
    const converted = isLineEndChange ? { format: next, text } : draftAs(next, parsed.bytes);
    if (converted !== undefined) onChange(converted);
    else setRejected({ draft, problem: "That format would change bytes or line ends of this value." });
  };
  return (
    <div class="value-field" onCopy={(event) => copyLineEnds(event, draft)}>
      <Field
        label="Value"
        mono
        rows={10}
        value={text}
        readOnly={isReadOnly}
        onInput={(typed) => onChange({ format, text: typed })}
        hint={isBrokenJson ? "This is not valid JSON. It can be saved all the same." : hints[format]}
        error={rejected?.draft === draft ? rejected.problem : undefined}
      />
      <Select label="Format" value={format} options={formats} onChange={convert} />
    </div>
  );
}

/** A text area would copy its selection with LF. */
export function copyLineEnds(event: ClipboardEvent, { format }: Draft): void {
  const { target } = event;
  if (format !== "crlf" || !(target instanceof HTMLTextAreaElement)) return;
  const text = target.value.slice(target.selectionStart, target.selectionEnd);
  if (text === "") return;
  event.preventDefault();
  event.clipboardData?.setData("text/plain", storedTextOf({ format, text }));
}

function OutdatedNotice({ base, current }: Readonly<Record<"base" | "current", KeyHead | undefined>>): VNode | null {
  if (!isOutdated(base, current)) return null;
  return (
    <Notice tone="warn" title="Your edit is outdated">
      {base !== undefined && `It is based on revision ${base.modRevision}. `}
      The key {current === undefined ? "was deleted" : `has changed at revision ${current.modRevision}`}, so saving asks
      first.
    </Notice>
  );
}

interface ConflictProps {
  readonly conflict: WriteConflict;
  readonly base: KeyHead | undefined;
  /** Undefined while the draft is invalid. */
  readonly typed: Uint8Array | undefined;
}

function ConflictNotice({ conflict, base, typed }: ConflictProps): VNode {
  const { stored } = conflict;
  const isEqual = stored !== undefined && typed !== undefined && isSame(stored.value, typed);
  const element = useRef<HTMLDivElement>(null);
  useLayoutEffect(() => element.current?.focus(), [conflict]);
  const what = stored === undefined ? "was deleted" : base === undefined ? "exists already" : "has changed";
  return (
    <div ref={element} class="conflict" tabIndex={-1}>
      <Notice tone="warn" title={`Conflict: the key ${what}`}>
        {isEqual
          ? "It has the same value as yours. "
          : conflict.isEqual
            ? ""
            : "Nothing was saved, and your text is kept above. "}
        {stored === undefined
          ? "Saving creates the key again, without a lease or expiry."
          : `Saving replaces the value of revision ${stored.modRevision}, shown below.`}
      </Notice>
    </div>
  );
}
