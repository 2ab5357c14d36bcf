/**
 * @module
 * The dialogs of a section, and the result of its last change.
 */

import type { ComponentChildren, VNode } from "preact";
import { useState } from "preact/hooks";
import { Confirm, Notice } from "../../ui/index.ts";

export interface Changes {
  /** The open dialog and the last result, for the section to render. */
  readonly view: VNode;
  readonly hasDialog: boolean;
  /** Null closes the dialog. */
  readonly open: (dialog: VNode | null) => void;
  readonly report: (result: string | undefined) => void;
  /** Loads the section's data again. */
  readonly refresh: () => void;
}

export function useChanges(refresh: () => void): Changes {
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
  const confirm = (): Promise<string> => {
    changes.report(undefined);
    return run().finally(changes.refresh);
  };
  return <Confirm {...props} onConfirm={confirm} onDone={changes.report} onClose={() => changes.open(null)} />;
}
