/**
 * @module
 * The dialogs of a section.
 */

import type { ComponentChildren, VNode } from "preact";
import { useLayoutEffect, useRef, useState } from "preact/hooks";
import { Confirm, CopyButton, KeyText, Notice, showNotice } from "../../ui/index.ts";
import { type FieldLabels, withLabels } from "./model/field-labels.ts";

export interface AdminChanges {
  /** The open dialog, for the section to render. */
  readonly view: VNode | null;
  readonly hasDialog: boolean;
  /** Null closes the dialog. */
  readonly open: (dialog: VNode | null) => void;
  /** Loads the section's data again. */
  readonly refresh: () => void;
}

export function useChanges(refresh: () => void): AdminChanges {
  const [dialog, open] = useState<VNode | null>(null);
  return { view: dialog, hasDialog: dialog !== null, open, refresh };
}

interface ChangeProps {
  readonly changes: AdminChanges;
  readonly title: string;
  readonly action: string;
  readonly danger?: boolean;
  readonly disabled?: boolean;
  readonly labels?: FieldLabels;
  readonly advice?: string;
  readonly lastingError?: unknown;
  /** Resolves with a sentence that describes the result. */
  readonly run: () => Promise<string>;
  readonly children: ComponentChildren;
}

let lastFormId = 0;

/** Asks first, then makes the change. If the dialog ends with its view or its token, a notice keeps what was typed. */
export function ChangeButton({ changes, run, labels = {}, children, ...props }: ChangeProps): VNode {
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
    const result = await run()
      .catch((error: unknown) => Promise.reject(withLabels(error, labels)))
      .finally(changes.refresh);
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
    <Confirm {...props} onConfirm={confirm} onClose={close}>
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
