/**
 * @module
 * The dialogs of a section, and the result of its last change.
 */

import type { ComponentChildren, VNode } from "preact";
import { useLayoutEffect, useRef, useState } from "preact/hooks";
import { Confirm, CopyButton, KeyText, Notice, showNotice } from "../../ui/index.ts";

export interface AdminChanges {
  /** The open dialog and the last result, for the section to render. */
  readonly view: VNode;
  readonly hasDialog: boolean;
  /** Null closes the dialog. */
  readonly open: (dialog: VNode | null) => void;
  readonly report: (result: string | undefined) => void;
  /** Loads the section's data again. */
  readonly refresh: () => void;
}

export function useChanges(refresh: () => void): AdminChanges {
  const [dialog, open] = useState<VNode | null>(null);
  const [result, report] = useState<string | undefined>(undefined);
  const view = (
    <>
      {dialog}
      {result !== undefined && <Notice tone="good" title={result} />}
    </>
  );
  return { view, hasDialog: dialog !== null, open, report, refresh };
}

interface ChangeProps {
  readonly changes: AdminChanges;
  readonly title: string;
  readonly action: string;
  readonly danger?: boolean;
  readonly disabled?: boolean;
  /** Resolves with a sentence that describes the result. */
  readonly run: () => Promise<string>;
  readonly children: ComponentChildren;
}

let lastFormId = 0;

/** Asks first, then makes the change. If the dialog ends with its view or its token, a notice keeps what was typed. */
export function ChangeButton({ changes, run, children, ...props }: ChangeProps): VNode {
  const editedForm = useRef<HTMLElement>(undefined);
  const noticeId = useState(() => `form ${++lastFormId}`)[0];
  useLayoutEffect(
    () => () => {
      const form = editedForm.current;
      if (form !== undefined) showNotice(noticeId, <TypedNotice title={props.title} text={textOf(form)} />);
    },
    [],
  );
  const confirm = async (): Promise<string> => {
    changes.report(undefined);
    const result = await run().finally(changes.refresh);
    editedForm.current = undefined;
    showNotice(noticeId, undefined);
    return result;
  };
  const close = (): void => {
    editedForm.current = undefined;
    changes.open(null);
  };
  const onInput = ({ currentTarget }: { currentTarget: HTMLElement }): void => {
    editedForm.current = currentTarget;
  };
  return (
    <Confirm {...props} onConfirm={confirm} onDone={changes.report} onClose={close}>
      <div class="stack" onInput={onInput}>
        {children}
      </div>
    </Confirm>
  );
}

function TypedNotice({ title, text }: { readonly title: string; readonly text: string }): VNode {
  return (
    <Notice tone="warn" title={`The form "${title}" was closed`}>
      <p>
        <KeyText value={text} multiline />
      </p>
      <div class="row">
        <CopyButton text={text} />
      </div>
    </Notice>
  );
}

/** A line for each field that is filled in or checked. */
function textOf(form: HTMLElement): string {
  const lines = Array.from(form.querySelectorAll("label"), ({ control, textContent: label }) => {
    if (control instanceof HTMLSelectElement) return `${label}: ${control.selectedOptions[0]?.text}`;
    const { type, checked, value } = control as HTMLInputElement;
    if (type === "checkbox") return checked ? label : [];
    return value === "" ? [] : `${label}: ${value}`;
  });
  return lines.flat().join("\n");
}
