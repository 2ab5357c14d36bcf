/**
 * @module
 * Modal dialogs. The browser keeps the focus inside, closes them on Escape, and restores the focus.
 */

import type { ComponentChildren, VNode } from "preact";
import { useId, useLayoutEffect, useRef } from "preact/hooks";
import { useAction, useIsMounted } from "../api/use-action.ts";
import { Button } from "./controls.tsx";
import { showNotice } from "./notices.tsx";
import { Notice, ProblemNotice } from "./states.tsx";

interface DialogProps {
  readonly title: string;
  /** For long lines, such as a stack trace. */
  readonly wide?: boolean;
  readonly onClose: () => void;
  readonly children?: ComponentChildren;
}

/** Open for as long as it is rendered. */
export function Dialog({ title, wide, onClose, children }: DialogProps): VNode {
  const id = useId();
  const ref = useRef<HTMLDialogElement>(null);
  useLayoutEffect(() => {
    const dialog = ref.current;
    dialog?.showModal();
    return () => dialog?.close();
  }, []);
  return (
    <dialog
      ref={ref}
      class={wide === true ? "wide" : undefined}
      aria-labelledby={id}
      onClose={({ currentTarget }) => currentTarget.isConnected && onClose()}
    >
      <h2 id={id}>{title}</h2>
      {children}
    </dialog>
  );
}

/** A dialog that only shows something. Its `actions` precede the Close button. */
export function Viewer({ actions, children, ...props }: DialogProps & { readonly actions?: ComponentChildren }): VNode {
  return (
    <Dialog {...props}>
      <div class="stack">
        {children}
        <div class="row end">
          {actions}
          <Button onClick={props.onClose}>Close</Button>
        </div>
      </div>
    </Dialog>
  );
}

const sentText = "The request was sent, and cannot be cancelled.";
let lastNoticeId = 0;

interface ConfirmProps extends DialogProps {
  /** The text of the button that confirms. */
  readonly action: string;
  /** The text of the button that declines. Default "Cancel". */
  readonly dismissal?: string;
  readonly danger?: boolean;
  readonly disabled?: boolean;
  /** Names the change once the dialog is gone. Default: the title. */
  readonly subject?: ComponentChildren;
  /** Whether closing the dialog aborts the requests that `onConfirm` has not sent yet. */
  readonly stoppable?: boolean;
  /** The dialog closes when this resolves, and shows the error when it rejects. A string describes the result. */
  readonly onConfirm: () => Promise<unknown>;
  /** Receives the description of the result, if the dialog is still open. */
  readonly onDone?: (text: string) => void;
}

/** Asks before an action. With fields as children, it is a form. Once it is gone, a notice shows the outcome. */
export function Confirm(props: ConfirmProps): VNode {
  const { title, wide = false, dismissal = "Cancel", stoppable = false, onClose } = props;
  const { isBusy, error, run } = useAction();
  const isMounted = useIsMounted();
  const handOver = useRef<() => void>(undefined);
  useLayoutEffect(() => () => handOver.current?.(), []);
  const confirm = async (): Promise<void> => {
    const work = props.onConfirm().then((result) => (typeof result === "string" ? result : "Done."));
    handOver.current = () => announceOutcome(props.subject ?? title.replace(/\?$/, ""), work.catch(describeAbort));
    const text = await work.finally(() => {
      handOver.current = undefined;
    });
    // Another dialog may be open by now.
    if (!isMounted()) return;
    props.onDone?.(text);
    onClose();
  };
  const submit = (event: Event): void => {
    event.preventDefault();
    run(confirm);
  };
  const busyDismissal = stoppable ? "Stop" : "Close";
  return (
    <Dialog title={title} wide={wide} onClose={onClose}>
      <form class="stack" onSubmit={submit}>
        {props.children}
        {isBusy && !stoppable && <Notice title={sentText}>Its outcome is shown even if you close this dialog.</Notice>}
        <ProblemNotice error={error} isWrite />
        <div class="row end">
          <Button onClick={onClose}>{isBusy ? busyDismissal : dismissal}</Button>
          <Button
            type="submit"
            kind={props.danger === true ? "danger" : "primary"}
            busy={isBusy}
            disabled={props.disabled === true}
          >
            {props.action}
          </Button>
        </div>
      </form>
    </Dialog>
  );
}

function announceOutcome(subject: ComponentChildren, work: Promise<string>): void {
  const id = `dialog ${++lastNoticeId}`;
  showNotice(id, <Notice title={<>{subject}</>}>{sentText}</Notice>);
  work.then(
    (text) =>
      showNotice(
        id,
        <Notice tone="good" title={<>{subject}</>}>
          {text}
        </Notice>,
      ),
    (error: unknown) =>
      showNotice(
        id,
        <ProblemNotice error={error} isWrite>
          <p>{subject}</p>
        </ProblemNotice>,
      ),
  );
}

function describeAbort(error: unknown): string {
  if (error instanceof DOMException && error.name === "AbortError") return "Stopped. What was sent is not undone.";
  throw error;
}
