/**
 * @module
 * The dialogs of a section, and the outcome of its last change. Closing a dialog cannot withdraw its request, so the
 * section reports the outcome then.
 */

import type { ComponentChildren, VNode } from "preact";
import { useLayoutEffect, useRef, useState } from "preact/hooks";
import { Confirm, Notice, Problem } from "../../ui/index.ts";

type Outcome =
  | { readonly kind: "pending" | "done"; readonly text: string }
  | { readonly kind: "failed"; readonly text: string; readonly error: unknown };

export interface Changes {
  /** The open dialog and the last outcome, for the section to render. */
  readonly view: VNode;
  readonly hasDialog: boolean;
  /** Null closes the dialog. */
  readonly open: (dialog: VNode | null) => void;
  readonly report: (outcome: Outcome | undefined) => void;
  /** Loads the section's data again. */
  readonly refresh: () => void;
}

export function useChanges(refresh: () => void): Changes {
  const [dialog, open] = useState<VNode | null>(null);
  const [outcome, report] = useState<Outcome | undefined>(undefined);
  const view = (
    <>
      {dialog}
      {outcome !== undefined && <OutcomeNotice outcome={outcome} />}
    </>
  );
  return { view, hasDialog: dialog !== null, open, report, refresh };
}

function OutcomeNotice({ outcome }: { readonly outcome: Outcome }): VNode {
  if (outcome.kind === "done") return <Notice tone="good" title={outcome.text} />;
  if (outcome.kind !== "failed") return <Notice title={outcome.text}>The request was sent, and is in progress.</Notice>;
  return (
    <>
      <h3>{outcome.text}</h3>
      <Problem error={outcome.error} isWrite />
    </>
  );
}

interface ChangeProps {
  readonly changes: Changes;
  readonly title: string;
  readonly action: string;
  readonly danger?: boolean;
  readonly disabled?: boolean;
  /** Resolves with a sentence that describes the result. */
  readonly run: () => Promise<string>;
  readonly children: ComponentChildren;
}

/** Asks first, then makes the change. */
export function Change({ changes, run, ...props }: ChangeProps): VNode {
  const state = useRef({ isOpen: true, isRunning: false }).current;
  const text = props.title.replace(/\?$/, "");
  useLayoutEffect(
    () => () => {
      state.isOpen = false;
    },
    [],
  );
  const confirm = async (): Promise<void> => {
    state.isRunning = true;
    changes.report(undefined);
    try {
      changes.report({ kind: "done", text: await run() });
    } catch (error) {
      if (!state.isOpen) changes.report({ kind: "failed", text, error });
      throw error;
    } finally {
      state.isRunning = false;
      changes.refresh();
    }
  };
  const close = (): void => {
    // Another dialog may be open by now.
    if (!state.isOpen) return;
    state.isOpen = false;
    if (state.isRunning) changes.report({ kind: "pending", text });
    changes.open(null);
  };
  return <Confirm {...props} onConfirm={confirm} onClose={close} />;
}
